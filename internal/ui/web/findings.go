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
	"github.com/doproxy/doproxy/internal/model/lists"
	problems "github.com/doproxy/doproxy/internal/model/problem"
	messages "github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// card shows one problem.
type card struct {
	view.Finding
	Blocks  []*pb.Operation // that wait for it
	Similar []*card         // the same kind of problem elsewhere

	IsFirstSeen    bool // the start is unknown, and Since is when this page first showed the problem
	Buttons, Links []offer
	Fixes          []string // that no button or link replaces
}

// cards returns a card for each finding, and the operations of c that no card explains.
func (p *Page) cards(ctx context.Context, conn grpc.ClientConnInterface, c cluster, findings []view.Finding) ([]*card, []*pb.Operation) {
	all := lists.Map(c.attributeCoverage(findings), newCard)
	work := c.foldWork(all)
	groups := groupSimilar(all)

	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	incidents := sync.OnceValue(func() map[string]*pb.Event { return c.openIncidents(ctx, conn) })
	var calls sync.WaitGroup
	for _, k := range all {
		// Only the first few cards cause further calls, so that a wide outage does not slow the page down.
		isProminent := slices.Contains(groups[:min(len(groups), maxCards)], k)
		isInspected := isProminent && isPool(k.About)
		calls.Go(func() {
			suspect := c.pool(k.About).GetActiveRollout()
			if isInspected && suspect == nil && k.Has(condition.Application) {
				suspect = recentDeploy(ctx, conn, k.About, p.Now())
			}
			c.advise(k, suspect)
			p.date(ctx, conn, k, isInspected)
			p.dateByIncident(k, incidents)
		})
	}
	calls.Wait()
	return groups, work
}

func newCard(f view.Finding) *card {
	f.Related = slices.Clip(f.Related) // the card adds its own
	return &card{Finding: f}
}

// attributeCoverage makes the note about missing statistics a symptom of a missing node's failure, if that is among the findings.
func (c cluster) attributeCoverage(findings []view.Finding) []view.Finding {
	note := slices.IndexFunc(findings, func(f view.Finding) bool { return f.ID == "coverage" })
	cause := slices.IndexFunc(findings, func(f view.Finding) bool {
		isSubject := func(m *pb.MissingNode) bool { return m.GetNode() == f.About }
		return slices.ContainsFunc(c.Traffic.Response.GetCoverage().GetMissing(), isSubject) && familyOf(f) == condition.Machine
	})
	if note < 0 || cause < 0 {
		return findings
	}
	findings = slices.Clone(findings)
	findings[cause].Related = append(slices.Clip(findings[cause].Related), findings[note])
	return slices.Delete(findings, note, note+1)
}

// foldWork moves operations into the cards that block them, and returns the others.
func (c cluster) foldWork(cards []*card) (others []*pb.Operation) {
	for _, o := range c.Work {
		if c.isRepair(o, cards) {
			continue
		}
		if i := slices.IndexFunc(cards, func(k *card) bool { return c.isBlockedBy(o, k) }); i >= 0 {
			cards[i].addBlocked(o)
		} else {
			others = append(others, o)
		}
	}
	return others
}

// addBlocked adds an operation that waits for the card's problem, and its error if that says more.
func (k *card) addBlocked(o *pb.Operation) {
	k.Blocks = append(k.Blocks, o)
	if !slices.ContainsFunc(k.All(), func(f view.Finding) bool { return messages.Quotes(f.Message, o.GetError()) }) {
		k.Related = append(k.Related, view.Finding{About: o.GetTarget(), Message: o.GetError()})
	}
}

// isRepair reports whether a pool's size operation only waits for failing droplets. The API lists one although the size has not changed.
func (c cluster) isRepair(o *pb.Operation, cards []*card) bool {
	pool := c.pool(o.GetTarget())
	isFailing := slices.ContainsFunc(cards, func(k *card) bool { return k.About == o.GetTarget() && k.Has(condition.Application) })
	return isSizeOperation(o) && isFailing && pool.GetServing() == pool.GetDesired()
}

// isBlockedBy reports whether a card has the condition that an operation waits for, or the failed release that has stopped it.
func (c cluster) isBlockedBy(o *pb.Operation, k *card) bool {
	if conditions := o.GetConditions(); len(conditions) > 0 && o.GetError() == "" {
		return k.Problem != nil && problems.Explains(k.Problem, conditions[0])
	}
	if !k.Involves(o.GetTarget()) {
		return false
	}

	hasStopped := o.GetError() != "" && k.Has(condition.Deployment, condition.Creation)
	lacksDroplets := k.Has(condition.Creation) || k.Type == string(inventory.EventPoolDown)
	failsToStart := lacksDroplets && isSizeOperation(o) && c.pool(o.GetTarget()).GetStartFailure() != nil
	return hasStopped || failsToStart
}

func isSizeOperation(o *pb.Operation) bool {
	return o.GetName() == api.OperationName("pools", view.ID(o.GetTarget()), api.OperationSize)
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
	keepsRelease := k.Condition.GetParameters()[condition.ParameterKeepRelease] != ""
	if keepsRelease || isBlameless(suspect, k) {
		suspect = nil
	}
	for _, f := range k.All() {
		if isPool(k.About) && f.About != k.About { // a linked pool recovers with its source
			continue
		}
		buttons, links := c.remediesOf(f, suspect), c.linksOf(f)
		k.Buttons = appendNew(k.Buttons, buttons...)
		k.Links = appendNew(k.Links, links...)
		isReplaced := guideOf(f).ReplacesFix && len(buttons)+len(links) > 0 && !c.cannotStart(f)
		isGiven := slices.ContainsFunc(k.Fixes, func(given string) bool { return messages.Quotes(given, f.Fix) })
		isSecondBest := len(k.Buttons)+len(k.Fixes) > 0 && f.ID != k.ID && k.HasBetterFix(f)
		isOnlyAdvice := keepsRelease && f.ID == k.ID
		isNeedless := (isReplaced && !isOnlyAdvice) || isGiven || isSecondBest
		if f.Fix != "" && !isNeedless {
			k.Fixes = append(k.Fixes, f.Fix)
		}
	}
	if k.Tone != view.Quiet {
		k.Links = append(k.Links, eventsLink(k.Finding))
	}
}

// isBlameless reports whether a card is about serving droplets, while a rollout has none and has not started a release command.
func isBlameless(r *pb.Rollout, k *card) bool {
	command := inventory.ReleaseState(r.GetReleaseCommandState())
	isIdle := r.GetOutdated() > 0 && r.GetUpdated() == 0 && (command == "" || command == inventory.ReleasePending)
	return isIdle && view.HasType(inventory.EventPoolErrors, inventory.EventPoolDegraded)(k.Condition)
}

// cannotStart reports whether a finding is about a pool that is empty because its containers do not start. No link fixes that.
func (c cluster) cannotStart(f view.Finding) bool {
	pool := c.pool(f.About)
	lacksDroplets := view.HasType(inventory.EventPoolEmpty, inventory.EventPoolDown)(f.Condition)
	return lacksDroplets && pool.GetServing() == 0 && pool.GetStartFailure() != nil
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
