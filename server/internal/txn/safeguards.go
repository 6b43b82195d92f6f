package txn

import (
	"slices"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/model/safeguard"
	"github.com/doproxy/doproxy/inventory"
)

// maxRemovalsShown keeps an error within the header limits of gRPC clients.
const maxRemovalsShown = 6

// CheckSafeguards rejects a decision that removes a safeguard which its request does not name. Run calls it for every mutation, so a new
// one needs no check of its own. Rollbacks and restarts always pass.
func CheckSafeguards[A any](s *Store, st *inventory.State, d *Decision[A]) error {
	if d.Named.All || d.IsRolloutControl {
		return nil
	}
	unnamed := d.Named.Unnamed(slices.Concat(d.Removals, safeguard.Removals(st, s.poolsAfter(st, d.Txn.Ops))))
	if len(unnamed) == 0 {
		return nil
	}
	return safeguardsRemoved(unnamed)
}

func safeguardsRemoved(all []safeguard.Removal) error {
	var problems, fields, fixes []string
	for _, r := range all {
		field := r.Field
		if r.Pool != "" {
			field += " of pool " + r.Pool
		}
		fields = append(fields, r.Field)
		problems = append(problems, field+": "+r.Subject+" "+r.Consequence)
		if line := r.Line(); line != "" && len(fixes) < maxRemovalsShown {
			fixes = append(fixes, "to turn off "+field+" on purpose, write `"+line+"`")
		}
	}
	fixes = append(fixes, "to make this whole change on purpose, add --remove-safeguards (in the API, remove_safeguards)")
	slices.Sort(fields)

	subject := api.SettingsName
	if pool := all[0].Pool; pool != "" {
		subject = api.PoolName(pool)
	}
	return &api.Error{
		Code: codes.FailedPrecondition, Reason: api.ReasonSafeguardRemoved, Subject: subject, Claim: api.NothingChanged,
		Message:  "this change would remove a safeguard: " + strings.Join(prose.Shorten(problems, maxRemovalsShown), "; "),
		Metadata: map[string]string{"fields": strings.Join(slices.Compact(fields), ","), "fix": strings.Join(fixes, "\n")},
	}
}
