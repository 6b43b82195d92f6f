package view

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// HasType matches the conditions of some types.
func HasType(types ...inventory.EventType) func(*pb.Condition) bool {
	return func(c *pb.Condition) bool { return slices.Contains(types, inventory.EventType(c.GetType())) }
}

// FirstCondition says which is the most important of the conditions that delay or prevent work, and what can be done about it; empty if
// there is none.
func FirstCondition(conditions []*pb.Condition) string {
	if len(conditions) == 0 {
		return ""
	}
	return WithFix(conditions[0].GetMessage(), conditions[0].GetFix())
}

// conditionLine is a condition as programs read it. node is the one that reports it, if any.
func conditionLine(c *pb.Condition, node string) string {
	node = cmp.Or(node, c.GetNode())
	text := fmt.Sprintf("held: %s %s", Stamp(c.GetStartTime()), dash(c.GetType()))
	if subject := cmp.Or(c.GetDroplet(), c.GetPool(), node); subject != node {
		text += strings.TrimRight(" "+ID(node), " ") + " " + ID(subject)
	} else if subject != "" {
		text += " " + ID(subject)
	}
	text += ": " + c.GetMessage()
	if len(c.GetHeldDroplets()) > 0 {
		text += " (droplets: " + strings.Join(IDs(c.GetHeldDroplets()), " ") + ")"
	}
	if c.GetFix() != "" {
		text += " (fix: " + c.GetFix() + ")"
	}
	return text + "\n"
}

// conditionFindings are conditions for people.
func conditionFindings(conditions []*pb.Condition) (all []Finding) {
	for _, c := range conditions {
		all = append(all, conditionFinding(c, ""))
	}
	return all
}

// conditionFinding is a condition for people. node is the one that reports it, if any.
func conditionFinding(c *pb.Condition, node string) Finding {
	f := Finding{ID: strings.TrimSuffix("condition-"+c.GetKey()+"-"+ID(node), "-"), Type: c.GetType(), Tone: severityTone(c),
		About:   cmp.Or(c.GetPool(), c.GetNode(), node),
		Message: cmp.Or(c.GetDetail(), c.GetMessage()),
		Fix:     c.GetFix(), Since: at(c.GetStartTime()), Names: Few(IDs(c.GetHeldDroplets())), Condition: c}
	for _, name := range []string{c.GetDroplet(), cmp.Or(node, c.GetNode())} {
		if name != "" && name != f.About && !strings.HasPrefix(f.Message, ID(name)+" ") {
			f.Message = ID(name) + ": " + f.Message
		}
	}
	return f
}
