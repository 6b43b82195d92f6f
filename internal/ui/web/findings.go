package web

import (
	"cmp"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/ui/view"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// findingGroup is a finding, and the others of its kind.
type findingGroup struct {
	view.Finding
	Similar []view.Finding
}

// groupFindings folds findings of one type into the first, if they are many or share their subject, so that a wide outage does not hide
// other problems. A message that many share is a group of its own.
func groupFindings(all []view.Finding) (groups []*findingGroup) {
	const many = 4
	counts, first := map[string]int{}, map[string]*findingGroup{}
	kind := func(f view.Finding) string { return string(f.Tone) + cmp.Or(f.Type, f.Message) }
	for _, f := range all {
		counts[kind(f)]++
		counts[kind(f)+" "+f.Message]++
	}
	for _, f := range all {
		key := kind(f)
		if counts[key+" "+f.Message] >= many {
			key += " " + f.Message
		}
		f.Message = strings.TrimPrefix(f.Message, "pool "+view.ID(f.About)+": ") // the link names it
		if g := first[key]; g != nil && (counts[key] >= many || f.About != "" && f.About == g.About) {
			g.Similar = append(g.Similar, f)
			continue
		}
		first[key] = &findingGroup{Finding: f}
		groups = append(groups, first[key])
	}
	return groups
}

// shortenRepeatedBlockers makes operations refer to the findings above them, instead of repeating one.
func shortenRepeatedBlockers(work []*pb.Operation, findings []view.Finding) {
	for _, o := range work {
		isBlocker := func(f view.Finding) bool { return f.Message == o.GetConditions()[0].GetMessage() }
		if len(o.GetConditions()) > 0 && slices.ContainsFunc(findings, isBlocker) {
			o.Conditions = []*pb.Condition{{Message: "see above"}}
		}
	}
}
