package rollout

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/fleet/internal/text"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/eligibility"
	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/trial"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// rejectionTime is the delay after which an error on the first node is attributed to the change.
	rejectionTime = 10 * time.Second
	// revertedTime is how long a rollback is reported, unless the pool changes again.
	revertedTime = 24 * time.Hour
)

// advanceStagedBackend stages a backend change on one node, and then confirms it or rolls it back.
func advanceStagedBackend(p *draft.Proposal, evidence *Evidence) {
	staged := p.View.State.StagedBackends.Get(p.Name())
	switch {
	case staged == nil, p.IsRolledBack(): // a rollback has already updated it
	case !staged.IsPending():
		reportReverted(p, staged)
	case !canContinueTest(p.View, staged.Node):
		chooseFirstNode(p, staged)
	default:
		testBackend(p, evidence, staged)
	}
}

// testBackend advances the test of a change on the first node. HAProxy and its health checks come before the judge.
func testBackend(p *draft.Proposal, evidence *Evidence, staged *inventory.StagedBackend) {
	if why := stagedFault(p.Pool, evidence, staged); why != "" {
		rollBackBackend(p, staged, why)
		return
	}
	if !staged.Applied.IsZero() {
		judgeBackend(p, evidence, staged)
		return
	}
	if p.View.State.Nodes.Get(staged.Node).AppliedFor(p.Name()) >= staged.Mod {
		next := *staged
		next.Applied = p.View.Now
		p.SetStagedBackend(draft.Write{StagedBackend: &next})
	}
}

// canContinueTest reports whether the first node still shows what a change does. If its HAProxy stops, that may be the change's fault.
func canContinueTest(view *observe.View, node string) bool {
	standing := view.Nodes.Standings()[node]
	return view.State.Nodes.Get(node) != nil && standing.State != eligibility.Drained && standing.Cause != eligibility.CutOff
}

// chooseFirstNode selects the node that tests a change. If none is eligible, or all already reject their configuration, staging is skipped.
func chooseFirstNode(p *draft.Proposal, staged *inventory.StagedBackend) {
	if p.View.State.AwaitsFirewall(p.Stored()) {
		return
	}
	var eligible []string
	isRunning := false
	for _, n := range p.View.State.SortedNodes() {
		isRunning = isRunning || n.HAProxy == observe.HAProxyRunning
		if p.View.Nodes.Standings()[n.Name].MayTake() && n.ErrorFor(p.Name()) == "" {
			eligible = append(eligible, n.Name)
		}
	}
	if len(eligible) == 0 {
		if isRunning {
			endStaged(p, staged, "no node is available for staging")
		}
		return // otherwise the report of the next node wakes the leader
	}
	next := *staged
	next.Node = slices.MinFunc(eligible, func(a, b string) int { return compareFirstNodes(p.View, a, b) })
	next.Since, next.Applied = p.View.Now, time.Time{}
	p.SetStagedBackend(draft.Write{StagedBackend: &next})
	message := fmt.Sprintf("%s is testing the backend change of pool %s", next.Node, p.Name())
	p.AddEvent(condition.BackendStaged, message).Node = next.Node
}

// compareFirstNodes orders nodes by the harm that a bad change would do. It prefers a node that already tests another change, then
// fewer reserved IPs, then a follower.
func compareFirstNodes(view *observe.View, a, b string) int {
	cost := func(node string) (others, addresses, leads int) {
		for staged := range view.State.StagedBackends.Values() {
			if staged.IsPending() && staged.Node == node {
				others--
			}
		}
		for held := range view.State.Assignments.Values() {
			if held.Node == node {
				addresses++
			}
		}
		if view.State.Leader.Name == node {
			leads = 1
		}
		return others, addresses, leads
	}
	othersA, addressesA, leadsA := cost(a)
	othersB, addressesB, leadsB := cost(b)
	return cmp.Or(cmp.Compare(othersA, othersB), cmp.Compare(addressesA, addressesB), cmp.Compare(leadsA, leadsB), cmp.Compare(a, b))
}

// stagedFault returns why HAProxy or its health checks reject a staged change, or "".
func stagedFault(p *draft.Pool, evidence *Evidence, staged *inventory.StagedBackend) string {
	first := p.View.State.Nodes.Get(staged.Node)
	if staged.Applied.IsZero() {
		rejected := p.View.Deadline(staged.Since, rejectionTime)
		deadline := p.View.Deadline(staged.Since, release.BackendLoadTime)
		p.Notes.WakeAt(rejected)
		p.Notes.WakeAt(deadline)

		// Until the node has received the change, or has had the time to, its error may be about an earlier one.
		hasSeenChange := first.AppliedServers() >= staged.Mod || !p.View.Now.Before(rejected)
		switch {
		case first.AppliedFor(p.Name()) >= staged.Mod:
		case first.HAProxy == observe.HAProxyFailed:
			return fmt.Sprintf("HAProxy on %s has failed: %s", first.Name, first.Error)
		case first.ErrorFor(p.Name()) != "" && hasSeenChange:
			return fmt.Sprintf("HAProxy on %s rejected it: %s", first.Name, first.Error)
		case !p.View.Now.Before(deadline):
			return fmt.Sprintf("HAProxy on %s did not load it within %s", first.Name, release.BackendLoadTime)
		}
		return ""
	}
	if first.HAProxy == observe.HAProxyFailed {
		return fmt.Sprintf("HAProxy on %s has failed: %s", first.Name, first.Error)
	}
	if known := evidence.backends[p.Name()]; !known.downSince.IsZero() {
		deadline := known.downSince.Add(release.TimeToMarkDown(staged.Former)) // until then the others may find them down too
		p.Notes.WakeAt(deadline)
		if down := countDownOnFirst(p.View.State, staged); down > 0 && !p.View.Now.Before(deadline) {
			return fmt.Sprintf("%d %s down on %s and up on the other nodes", down, text.Plural(down, "droplet is", "droplets are"), first.Name)
		}
	}
	return ""
}

// judgeBackend rolls a change back if it is bad, and applies it once nothing is pending. The first node runs it long enough for a
// comparison with the others. Without a serving droplet or another node, there is nothing to compare.
func judgeBackend(p *draft.Proposal, evidence *Evidence, staged *inventory.StagedBackend) {
	t, isOpen := evidence.backends[p.Name()]
	if !isOpen { // as in a forecast
		return
	}
	if hasServing(p.View, p.Name()) && p.View.State.Nodes.Len() > 1 {
		t.Rules.MinTime = p.View.Deadline(staged.Applied, release.BackendTrialTime(p.Stored().Backend)).Sub(t.Began(p.View.Now))
	}

	areAllUp := t.downSince.IsZero() // otherwise the health checks give the better reason
	switch result := t.result(p.View.Now); {
	case result.Verdict == judge.Pending, !areAllUp:
		p.Notes.WakeAt(p.View.Now.Add(trial.Interval))
	case result.Verdict == judge.Bad:
		rollBackBackend(p, staged, result.Message)
	default:
		why := fmt.Sprintf("after its test on %s, it is %s", staged.Node, describeResult(result))
		endStaged(p, staged, why).Parameters = parametersOf(result)
	}
}

// endStaged applies the change to all nodes. It also writes the pool, whose new revision shows which nodes have the change.
func endStaged(p *draft.Proposal, staged *inventory.StagedBackend, why string) *inventory.Event {
	p.EditPool()
	p.SetStagedBackend(draft.Write{StagedBackend: staged, Delete: true})
	return p.AddEvent(condition.BackendConfirmed, fmt.Sprintf("applying the backend change of pool %s to all nodes: %s", p.Name(), why))
}

// rollBackBackend restores the previous backend.
func rollBackBackend(p *draft.Proposal, staged *inventory.StagedBackend, why string) {
	pool := p.EditPool()
	pool.Backend = staged.FormerBackend(pool)
	next := *staged
	next.Reverted, next.Reason = p.View.Now, why
	p.SetStagedBackend(draft.Write{StagedBackend: &next})
	reportReverted(p, &next)
}

// reportReverted reports a rollback for revertedTime, and then deletes its record.
func reportReverted(p *draft.Proposal, staged *inventory.StagedBackend) {
	end := p.View.Deadline(staged.Reverted, revertedTime)
	if p.Notes.WakeAt(end); !p.View.Now.Before(end) {
		p.SetStagedBackend(draft.Write{StagedBackend: staged, Delete: true})
		return
	}
	p.Notes.AddCondition("backend "+p.Name(), condition.BackendReverted, p.Name(), "", fmt.Sprintf(
		"the backend change of pool %s was rolled back because it failed on the first node: %s", p.Name(), staged.Reason)).Fix =
		"correct the backend and apply it again; `doproxy apply --at-once` skips staging and updates all nodes together"
}
