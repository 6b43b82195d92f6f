package web

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// card is one cause. Its Finding is the most severe of those that follow from it.
type card struct {
	view.Finding
	Related []view.Finding  // the other findings with this cause
	Blocks  []*pb.Operation // that wait for it
	Similar []*card         // the same kind of problem elsewhere

	IsFirstSeen    bool // the start is unknown, and Since is when this page first showed the problem
	Buttons, Links []offer
	Fixes          []string // that no button or link replaces
}

// cards returns a card for each cause among findings, and the operations of c that no card explains.
func (p *Page) cards(ctx context.Context, conn grpc.ClientConnInterface, c cluster, findings []view.Finding) ([]*card, []*pb.Operation) {
	all := foldCauses(c.attributeCoverage(findings))
	work := c.foldWork(all)
	groups := groupSimilar(all)

	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	var calls sync.WaitGroup
	for _, k := range all {
		// Only the first few cards cause further calls, so that a wide outage does not slow the page down.
		isProminent := slices.Contains(groups[:min(len(groups), maxCards)], k)
		isInspected := isProminent && isPool(k.About)
		calls.Go(func() {
			suspect := c.pool(k.About).GetActiveRollout()
			if isInspected && suspect == nil && k.has(condition.Application) {
				suspect = recentDeploy(ctx, conn, k.About, p.Now())
			}
			c.advise(k, suspect)
			p.date(ctx, conn, k, isInspected)
		})
	}
	calls.Wait()
	return groups, work
}

func (k *card) findings() []view.Finding { return append([]view.Finding{k.Finding}, k.Related...) }

func (k *card) has(wanted condition.Family) bool {
	return slices.ContainsFunc(k.findings(), func(f view.Finding) bool { return familyOf(f) == wanted })
}

// attributeCoverage makes the note about missing statistics a symptom of a missing node's failure, if that is among the findings.
func (c cluster) attributeCoverage(findings []view.Finding) []view.Finding {
	note := slices.IndexFunc(findings, func(f view.Finding) bool { return f.ID == "coverage" })
	cause := slices.IndexFunc(findings, func(f view.Finding) bool {
		isSubject := func(m *pb.MissingNode) bool { return m.GetNode() == f.About }
		return slices.ContainsFunc(c.Traffic.Response.GetCoverage().GetMissing(), isSubject) && familyOf(f) == condition.Machine
	})
	if note >= 0 && cause >= 0 {
		findings = slices.Clone(findings)
		findings[note].About = findings[cause].About
		findings[note].Type = findings[cause].Type
	}
	return findings
}

// foldCauses returns a card for each cause. findings has the most severe first.
func foldCauses(findings []view.Finding) (all []*card) {
	bySubject := map[string][]*card{}
	for _, f := range findings {
		f.Message = strings.TrimPrefix(f.Message, "pool "+view.ID(f.About)+": ") // the link names it
		subject := subjectOf(f)
		if i := slices.IndexFunc(bySubject[subject], func(k *card) bool { return k.shares(f) }); i >= 0 {
			bySubject[subject][i].Related = append(bySubject[subject][i].Related, f)
			continue
		}
		k := &card{Finding: f}
		all = append(all, k)
		bySubject[subject] = append(bySubject[subject], k)
	}
	return all
}

// subjectOf returns the pool, node or host at which a finding's cause lies. It is empty for the cluster.
func subjectOf(f view.Finding) string {
	parameters := f.Condition.GetParameters()
	if node, _, _ := strings.Cut(parameters[condition.ParameterNodes], ","); node != "" && familyOf(f) == condition.Machine {
		return api.NodeName(node)
	}
	return cmp.Or(parameters[condition.ParameterHost], f.About)
}

// shares reports whether a finding about the card's subject has the card's cause.
func (k *card) shares(f view.Finding) bool {
	switch own := familyOf(f); {
	case f.Type == dropletDetail:
		return k.Type == dropletDetail || k.has(condition.Application) || k.has(condition.Creation) || k.has(condition.Deployment)
	case own == "" && f.Tone == view.Quiet && k.has(condition.Machine): // such as the sessions that a drained node still has
		return true
	case own == "":
		return f.Type != "" && f.Type == k.Type
	default:
		return k.has(own) || slices.Contains(condition.Of(k.Type).ProlongedBy, own)
	}
}

// foldWork moves operations into the cards that block them, and returns the others.
func (c cluster) foldWork(cards []*card) (others []*pb.Operation) {
	for _, o := range c.Work {
		if c.isRepair(o, cards) {
			continue
		}
		if i := slices.IndexFunc(cards, func(k *card) bool { return k.isBlocking(o) }); i >= 0 {
			cards[i].Blocks = append(cards[i].Blocks, o)
		} else {
			others = append(others, o)
		}
	}
	return others
}

// isRepair reports whether a pool's size operation only waits for failing droplets. The API lists one although the size has not changed.
func (c cluster) isRepair(o *pb.Operation, cards []*card) bool {
	pool := c.pool(o.GetTarget())
	isSize := o.GetName() == api.OperationName("pools", view.ID(o.GetTarget()), api.OperationSize)
	isFailing := slices.ContainsFunc(cards, func(k *card) bool { return k.About == o.GetTarget() && k.has(condition.Application) })
	return isSize && isFailing && pool.GetServing() == pool.GetDesired()
}

// isBlocking reports whether the card has the condition that an operation waits for.
func (k *card) isBlocking(o *pb.Operation) bool {
	if len(o.GetConditions()) == 0 || o.GetError() != "" {
		return false
	}
	blocker := view.ConditionFindings(o.GetConditions()[:1])[0]
	isSame := func(f view.Finding) bool { return f.Type != "" && f.Type == blocker.Type && f.About == blocker.About }
	return slices.ContainsFunc(k.findings(), isSame) || (subjectOf(blocker) == subjectOf(k.Finding) && k.shares(blocker))
}

// groupSimilar folds many cards of one type into the first, so that a wide outage does not hide other problems. A message that many
// share is a group of its own.
func groupSimilar(all []*card) (groups []*card) {
	const many = 4
	counts, first := map[string]int{}, map[string]*card{}
	kind := func(k *card) string { return string(k.Tone) + cmp.Or(k.Type, k.Message) }
	for _, k := range all {
		counts[kind(k)]++
		counts[kind(k)+" "+k.Message]++
	}

	for _, k := range all {
		key := kind(k)
		if counts[key+" "+k.Message] >= many {
			key += " " + k.Message
		}
		isOfNodes := k.Tone != view.Bad && strings.HasPrefix(k.About, "nodes/") && guideOf(k.Finding).Actions == nil // such as a pending update
		if g := first[key]; g != nil && (counts[key] >= many || isOfNodes) {
			g.Similar = append(g.Similar, k)
			continue
		}
		first[key] = k
		groups = append(groups, k)
	}
	return groups
}

// advise gives a card its buttons and links, and the fixes that they do not replace.
func (c cluster) advise(k *card, suspect *pb.Rollout) {
	for _, f := range k.findings() {
		buttons, links := c.remediesOf(f, suspect), c.linksOf(f)
		k.Buttons = appendNew(k.Buttons, buttons...)
		k.Links = appendNew(k.Links, links...)
		isReplaced := guideOf(f).ReplacesFix && len(buttons)+len(links) > 0
		if f.Fix != "" && !isReplaced {
			k.Fixes = appendNew(k.Fixes, f.Fix)
		}
	}
	if k.Tone != view.Quiet {
		k.Links = append(k.Links, eventsLink(k.Finding))
	}
}

// appendNew appends the items that a list lacks.
func appendNew[T comparable](list []T, items ...T) []T {
	for _, item := range items {
		if !slices.Contains(list, item) {
			list = append(list, item)
		}
	}
	return list
}

// recentDeploy returns a pool's rollout if it deployed a new template within the last hour, and otherwise nil.
func recentDeploy(ctx context.Context, conn grpc.ClientConnInterface, pool string, now time.Time) *pb.Rollout {
	res, _ := pb.NewRolloutServiceClient(conn).ListGenerations(ctx, &pb.ListGenerationsRequest{Parent: pool})
	if len(res.GetGenerations()) == 0 {
		return nil
	}
	g := res.GetGenerations()[0].GetGeneration()
	age := now.Sub(cmp.Or(g.GetCompleteTime(), g.GetCreateTime()).AsTime())
	if g.GetTrigger() != string(inventory.TriggerTemplate) || age > time.Hour {
		return nil
	}
	rollout, _ := getRollout(ctx, conn, pool)
	return rollout
}
