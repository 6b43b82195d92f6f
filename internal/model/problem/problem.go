// Package problem groups active conditions by their cause, as the catalog in package condition relates them.
package problem

import (
	"cmp"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/condition"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Causes maps symptoms to their causes, where that takes more than their types to know. A cause is no symptom itself.
type Causes map[*pb.Condition]*pb.Condition

// Fold returns one problem for each cause. conditions has the most severe first, and each is in exactly one problem.
func Fold(conditions []*pb.Condition, causes Causes) *pb.Diagnosis {
	d := &pb.Diagnosis{}
	bySubject := map[string][]*pb.Problem{}
	problemOf := map[*pb.Condition]*pb.Problem{}
	var symptoms []*pb.Condition
	for _, c := range conditions {
		if cause := causes[c]; cause != nil && cause.GetSeverity() >= c.GetSeverity() {
			symptoms = append(symptoms, c)
			continue
		}

		subject := subjectOf(c)
		if i := slices.IndexFunc(bySubject[subject], func(p *pb.Problem) bool { return sharesCause(p, c) }); i >= 0 {
			problemOf[c] = bySubject[subject][i]
			problemOf[c].Related = append(problemOf[c].Related, c)
			continue
		}
		problemOf[c] = &pb.Problem{Condition: c, Rank: int32(len(d.Problems) + 1)}
		d.Problems = append(d.Problems, problemOf[c])
		bySubject[subject] = append(bySubject[subject], problemOf[c])
	}

	for _, c := range symptoms {
		p := problemOf[causes[c]]
		p.Related = append(p.Related, c)
	}
	return d
}

// Has reports whether any of a problem's conditions matches.
func Has(p *pb.Problem, matches func(*pb.Condition) bool) bool {
	return matches(p.GetCondition()) || slices.ContainsFunc(p.GetRelated(), matches)
}

// Explains reports whether a condition from another response, such as an operation's, has a problem's cause.
func Explains(p *pb.Problem, c *pb.Condition) bool {
	isSame := func(o *pb.Condition) bool { return o.GetType() == c.GetType() && subjectOf(o) == subjectOf(c) }
	if Has(p, isSame) {
		return true
	}
	return subjectOf(p.GetCondition()) == subjectOf(c) && sharesCause(p, c)
}

// AffectsAllPools reports whether a condition of the cluster belongs among the problems of every pool.
func AffectsAllPools(c *pb.Condition) bool {
	if subjectOf(c) != "" {
		return false
	}
	entry := condition.Of(c.GetType())
	return c.GetSeverity() == pb.Severity_SEVERITY_CRITICAL || entry.Family == condition.Suspension || entry.Has(condition.VisibleToAll)
}

// subjectOf returns the pool, node or host at which a condition's cause lies. It is empty for the cluster.
func subjectOf(c *pb.Condition) string {
	parameters := c.GetParameters()
	node, _, _ := strings.Cut(parameters[condition.ParameterNodes], ",")
	if node != "" && familyOf(c) == condition.Machine {
		return "nodes/" + node
	}
	return cmp.Or(parameters[condition.ParameterHost], c.GetPool(), c.GetNode())
}

func familyOf(c *pb.Condition) condition.Family { return condition.Of(c.GetType()).Family }

// sharesCause reports whether a condition about a problem's subject has the problem's cause.
func sharesCause(p *pb.Problem, c *pb.Condition) bool {
	hasFamily := func(f condition.Family) bool {
		return Has(p, func(o *pb.Condition) bool { return familyOf(o) == f })
	}
	worst := p.GetCondition()
	if c.GetType() == string(condition.AutoscalerLimited) && condition.Of(worst.GetType()).IsSymptomOf(condition.AutoscalerLimited) {
		return true
	}
	if family := familyOf(c); family != "" {
		return hasFamily(family) || slices.Contains(condition.Of(worst.GetType()).ProlongedBy, family)
	}
	if c.GetSeverity() == pb.Severity_SEVERITY_INFO && hasFamily(condition.Machine) {
		return true // such as the sessions that a drained node still has
	}
	// A pool fails alike on several droplets or nodes for one reason. Two jobs or two webhooks need not.
	isPartOfPool := c.GetPool() != "" && cmp.Or(c.GetDroplet(), c.GetNode()) != ""
	return isPartOfPool && c.GetType() == worst.GetType()
}
