package warning

import (
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// ForPool returns the warnings for a valid specification. It checks sizes and regions against the leader's last report, if there is
// one.
func ForPool(st *inventory.State, p *inventory.Pool) []*pb.PoolWarning {
	all := unsupportedRules(p)
	if p.Backend.IsExposed() {
		all = append(all, &pb.PoolWarning{Field: "backend.plaintext_over_internet", Message: "requests to droplets outside the load " +
			"balancer's region cross the internet in plain text, where they can be read and modified. Set backend.tls, or " +
			"backend.remote_address: private if the regions' VPCs are peered"})
	}
	if p.Members != nil {
		return all
	}
	return append(all, unknownSlugs(st, &p.Template)...)
}

// unknownSlugs warns of sizes and regions that DigitalOcean does not offer.
func unknownSlugs(st *inventory.State, t *inventory.Template) (all []*pb.PoolWarning) {
	if st.Report == nil {
		return nil
	}
	known := st.Report.Sizes
	add := func(field, message string) {
		if !slices.ContainsFunc(all, func(w *pb.PoolWarning) bool { return w.Field == field }) {
			all = append(all, &pb.PoolWarning{Field: field, Message: message})
		}
	}
	for i, v := range t.Resolve() {
		_, hasPrice := known.Prices[v.Size]
		_, hasVCPUs := known.VCPUs[v.Size]
		if len(known.Prices) > 0 && !hasPrice && !hasVCPUs {
			// The report has only the sizes that the account may use, so it cannot tell a typo from a size above the tier.
			add(t.FieldOf(i, "template.size"), "DigitalOcean offers this account no size "+v.Size+": check the name, or "+cloud.TierFix)
		}
		if len(known.Regions) > 0 && !slices.Contains(known.Regions, v.Region) {
			add(t.FieldOf(i, "template.region"), fmt.Sprintf("DigitalOcean offers no droplets in region %s, only in %s", v.Region,
				strings.Join(known.Regions, ", ")))
		}
	}
	return all
}
