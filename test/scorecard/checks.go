package scorecard

import "slices"

// withCheck ends the name of a situation whose pool declares a check.
const withCheck = ", with a check"

// checkedSituations repeat those that cannot be told from their opposite without a declared check.
func checkedSituations(unchecked []*Situation) (all []*Situation) {
	names := slices.Concat(unusedHomePages, clientErrors, brokenAPIs)
	for _, s := range unchecked {
		if !slices.Contains(names, s.Name) {
			continue
		}
		checked := *s
		checked.Name += withCheck
		checked.BreaksOnlyHome = false
		checked.Rollout = keys(s.Rollout, "checks: [{path: /api/orders, status: 200-299}]")
		all = append(all, &checked)
	}
	return all
}
