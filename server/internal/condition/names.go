package condition

import (
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// maxWaitingNames is how many names that wait for DNS are listed one by one.
const maxWaitingNames = 3

// FoldWaitingNames replaces the conditions of many names that wait for DNS with one. A name keeps its own if it has had a certificate, or
// if its clients get the fallback.
func FoldWaitingNames(st *inventory.State, all []inventory.Condition) []inventory.Condition {
	hasClients := map[string]bool{}
	for _, c := range all {
		if c.Type == condition.HTTPSSelfSigned {
			hasClients[c.Parameters[condition.ParameterHost]] = true
		}
	}

	folded := inventory.Condition{Key: string(condition.HTTPSElsewhere), Type: condition.HTTPSElsewhere}
	var others []inventory.Condition
	var waiting []string
	for _, c := range all {
		host := c.Parameters[condition.ParameterHost]
		isInUse := hasClients[host] || st.SiteCertificates.Get(host).HasHadCertificate()
		if c.Type != condition.HTTPSElsewhere || isInUse {
			others = append(others, c)
			continue
		}
		waiting = append(waiting, host)
		folded.Since = timing.Sooner(folded.Since, c.Since)
	}
	if len(waiting) <= maxWaitingNames {
		return all
	}

	slices.Sort(waiting)
	folded.Message = fmt.Sprintf("%d names are waiting for DNS before they get a certificate: %s and %d more",
		len(waiting), strings.Join(waiting[:maxWaitingNames], ", "), len(waiting)-maxWaitingNames)
	folded.Fix = "point their DNS records to the load balancers, or remove the names; `doproxy https list` has the reason for each"
	return append(others, folded)
}
