package render

import (
	"fmt"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// RebuildText explains what a rebuild does.
func RebuildText(st output.Style, uid string, plan *doproxyv1.RebuildResponse) string {
	plan = output.Sanitized(plan)
	var b strings.Builder
	line := func(format string, args ...any) {
		b.WriteString(output.Wrap(fmt.Sprintf(format, args...), st.Width, "  ") + "\n")
	}
	line("The inventory of cluster %s will be rebuilt in the store.", st.Bold(output.Sanitize(uid)))
	names := make([]string, len(plan.GetPools()))
	for i, p := range plan.GetPools() {
		names[i] = fmt.Sprintf("%s (desired %d)", output.PoolID(p.GetName()), p.GetDesired())
	}
	pools := output.OrNone(view.List(names))
	if plan.GetUnknownUid() {
		b.WriteString(st.Yellow(output.Wrap(st.Symbol("▲", "!")+" The nodes do not know this uid and will switch to it: make sure that no other "+
			"load balancers use it.", st.Width, "  ")) + "\n")
		line("Pools: %s, as currently defined. Others are recreated from droplet tags. Restore templates and settings with `doproxy "+
			"restore -f FILE`.", pools)
	} else {
		line("Pools: %s, from the node's cached copy.", pools)
	}
	line("Droplets: %s expected at DigitalOcean.", prose.CountAs(int(plan.GetDroplets()), "droplet is", "droplets are"))
	line("Every droplet tagged doproxy:%s is adopted. None is created, changed or deleted, and HAProxy keeps serving.", output.Sanitize(uid))
	return b.String()
}

// MemberNotes describes the members' problems and the store's failure tolerance.
func MemberNotes(st output.Style, now time.Time, m *doproxyv1.Membership) string {
	m = output.Sanitized(m)
	return st.Findings(now, view.MemberFindings(now, m)) + VoterText(st, m)
}

// VoterText describes the store's failure tolerance and how to improve it.
func VoterText(st output.Style, m *doproxyv1.Membership) string {
	return st.Findings(time.Time{}, view.VoterFindings(output.Sanitized(m))) + st.Text(view.VoterSummary(m))
}

// RemovalText describes the effect of removing a member.
func RemovalText(st output.Style, now time.Time, plan *doproxyv1.RemoveMemberResponse) string {
	plan = output.Sanitized(plan)
	gone, names := plan.GetRemoved(), []string(nil)
	for _, one := range plan.GetRemaining().GetMembers() {
		names = append(names, output.NodeID(one.GetNode()))
	}
	id := output.NodeID(gone.GetNode())
	text := st.Text(fmt.Sprintf("%s (%s) will be removed from the store; remaining: %s.\n", id, view.MemberState(now, gone),
		output.OrNone(view.List(names))))
	if gone.GetLeader() {
		text += st.Note(view.Warn, id+" is the store's leader: another member takes over first")
	}
	if gone.GetHealthy() {
		text += st.Note(view.Warn, id+" is healthy: after removal, its agent has no store until it rejoins")
	}
	if plan.GetLosesQuorum() {
		text += st.Note(view.Bad, "the store will lose quorum until a majority of its voters is healthy")
	}
	return text + VoterText(st, plan.GetRemaining())
}

// StorePlain formats the store's status for a pipe.
func StorePlain(now time.Time, res *doproxyv1.Store) string {
	res = output.Sanitized(res)
	var b strings.Builder
	fmt.Fprintf(&b, "store: %s (asked: %s)\n", output.OrDash(res.GetType()), output.OrDash(output.NodeID(res.GetNode())))
	b.WriteString(EtcdText(output.Style{}, res.GetEtcd(), false))
	if m := res.GetMembership(); m != nil {
		voters, healthy := view.Voters(m)
		fmt.Fprintf(&b, "raft: %s (in use: %s, members: %d, voters: %d, healthy voters: %d, tolerates: %d)\n", output.OrDash(m.GetCluster()),
			view.YesNo(res.GetType() == "raft" && res.GetUntrustedReason() == ""), len(m.GetMembers()), voters, healthy, m.GetFailureTolerance())
	}
	return b.String() + storeNotes(output.Style{}, now, res)
}

// StoreTable formats the store's status for a terminal.
func StoreTable(st output.Style, now time.Time, res *doproxyv1.Store) string {
	res = output.Sanitized(res)
	head := []string{"store " + st.Bold(output.OrDash(res.GetType())), "asked " + output.OrDash(output.NodeID(res.GetNode()))}
	if m := res.GetMembership(); m != nil {
		head = append(head, "integrated store "+output.OrDash(m.GetCluster()))
	}
	return st.Clip(strings.Join(head, st.Dim("  "+st.Dot()+"  "))) + "\n" + EtcdText(st, res.GetEtcd(), true) + storeNotes(st, now, res)
}

// storeNotes describes the integrated store's problems and failure tolerance.
func storeNotes(st output.Style, now time.Time, res *doproxyv1.Store) string {
	m, text := res.GetMembership(), ""
	switch why := res.GetUntrustedReason(); {
	case why != "":
		text = st.Note(view.Bad, why)
	case res.GetError() != "" && res.GetType() == "raft":
		return st.Note(view.Bad, res.GetError())
	case res.GetError() != "":
		return st.Note(view.Warn, "the integrated store is not in use and is not responding: "+res.GetError())
	}
	if m != nil {
		text += MemberNotes(st, now, m)
	}
	if m != nil && res.GetType() != "raft" && res.GetUntrustedReason() == "" {
		text += st.Text("It is not in use. Move the inventory there with `doproxy store migrate --from " + res.GetType() + " --to raft`.")
	}
	return text
}

// MigrationText describes the result of a store migration.
func MigrationText(st output.Style, res *doproxyv1.Migration) string {
	res = output.Sanitized(res)
	text := fmt.Sprintf("Success: %s holds the inventory. Both stores are verified as identical: %s, digest %s.\n", res.GetTo(),
		view.Counted(res.GetRecords(), "record"), output.OrDash(res.GetDigest()))
	if res.GetAborted() {
		text = "Success: migration aborted: the inventory stays in " + res.GetFrom() + ".\n"
	} else if res.GetDelay() != nil {
		text += fmt.Sprintf("Changes were blocked for %v.\n", res.GetDelay().AsDuration().Round(time.Millisecond))
	}
	return st.Text(text + strings.Join(append(res.GetNextSteps(), ""), "\n"))
}
