package progress

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/fleet"
	"github.com/doproxy/doproxy/internal/model/eligibility"
	"github.com/doproxy/doproxy/internal/model/healthcheck"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/apierror"
	"github.com/doproxy/doproxy/server/internal/condition"
)

// OperationUndrain is the kind of operation that returns a member to rotation.
const OperationUndrain = "undrain"

// confirmTime is how long after the drain deadline a node may take to confirm a drain.
const confirmTime = 30 * time.Second

// MemberDeadline returns how long a command waits for a member to become healthy. The default is short, since nothing has to boot.
func MemberDeadline(p *inventory.Pool) time.Duration {
	if p.Rollout != nil && p.Rollout.HealthyDeadline > 0 {
		return time.Duration(p.Rollout.HealthyDeadline)
	}
	b := p.Backend.WithDefaults()
	return max(2*time.Minute, time.Duration(2*(b.Rise+2))*time.Duration(b.CheckInterval))
}

// MemberFollower follows the drain or undrain of a member in one pool.
type MemberFollower struct {
	Pool, ID  string
	IsUndrain bool

	began time.Time
}

// Operation returns the progress, and when to evaluate it again.
func (f *MemberFollower) Operation(st *inventory.State, now time.Time) (*pb.Operation, time.Time, error) {
	if f.began.IsZero() {
		f.began = now
	}
	p, u := st.Pools.Get(f.Pool), st.Upstreams.Get(f.Pool+"/"+f.ID)
	m := &pb.Operation{Target: api.PoolName(f.Pool), State: pb.Operation_STATE_RUNNING}
	switch {
	case p == nil:
		return nil, time.Time{}, apierror.PoolNotFound(f.Pool)
	case u == nil || f.IsUndrain == (u.Phase == inventory.Draining):
		return m, time.Time{}, &api.Error{Code: codes.Aborted, Reason: api.ReasonOverridden,
			Message: "another change drained, undrained or removed the member while this command was waiting"}
	case st.Err != nil: // the reports may be outdated
		m.Conditions = api.ConditionsToProto(condition.Blockers(st, nil)[:1])
	}
	var err error
	if elapsed := now.Sub(f.began); f.IsUndrain {
		err = followUndrain(m, st, p, u.Server(), elapsed)
	} else {
		err = followDrain(m, st, u.Server(), now, elapsed)
	}
	return m, now.Add(time.Second), err
}

// followDrain waits until no node sends requests to a member. Like a droplet's drain, it waits for open sessions and for unresponsive nodes
// until the drain deadline.
func followDrain(m *pb.Operation, st *inventory.State, d *inventory.Droplet, now time.Time, elapsed time.Duration) error {
	p := st.Pools.Get(d.Pool)
	deadline := time.Duration(p.Policy.WithDefaults().DrainDeadline)
	var unconfirmed, busy, ignored []string
	for _, n := range st.SortedNodes() {
		switch s := n.Health(d); {
		case n.HAProxy == "failed":
		case n.Seen < d.Mod || s.IsUsed:
			unconfirmed = append(unconfirmed, n.Name+" has not applied the drain")
		case s.Sessions == 0 && s.Replaced > 0:
			busy = append(busy, n.Name+" has client connections from before a reload, which may still use the server")
		case !fleet.IsDrainedOn(n, d):
			busy = append(busy, fmt.Sprintf("open sessions on %s: %d", n.Name, max(1, s.Sessions)))
		}
	}
	for _, name := range slices.Sorted(st.Members.Keys()) {
		text := name + " is unresponsive, and its HAProxy may still be serving"
		switch since := st.Members.Get(name).Silent; {
		case st.Nodes.Get(name) != nil:
		case getsClients(st, name):
			unconfirmed = append(unconfirmed, text)
		case since.IsZero() || now.Sub(since) < deadline:
			busy = append(busy, text)
		default:
			ignored = append(ignored, text)
		}
	}
	if st.Err != nil || st.Nodes.Len() == 0 {
		unconfirmed = []string{"no current node reports are available"}
	}
	m.Title, m.Message = "Draining "+d.Upstream.Name+" in "+p.Name, strings.Join(slices.Concat(unconfirmed, busy, ignored), "; ")
	switch {
	case len(unconfirmed)+len(busy) == 0:
		m.State = pb.Operation_STATE_SUCCEEDED
	case len(unconfirmed) == 0 && max(elapsed, now.Sub(d.Since)) >= deadline: // a command follows its pools one after another
		m.State, m.Message = pb.Operation_STATE_SUCCEEDED, "policy.drain_deadline has passed; "+m.Message
	case elapsed >= deadline+confirmTime:
		return api.OperationStalled(d.Upstream.Name+" may still get requests: "+m.Message, "see `doproxy status`")
	}
	return nil
}

// getsClients reports whether a reserved IP or a DNS record routes to a node.
func getsClients(st *inventory.State, node string) bool {
	for name := range st.DNS.Values() {
		if slices.ContainsFunc(name.Records, func(r inventory.DNSRecord) bool { return r.Node == node }) {
			return true
		}
	}
	return slices.ContainsFunc(slices.Collect(st.Assignments.Values()), func(a *inventory.Assignment) bool { return a.Node == node })
}

// followUndrain waits until a member serves on every node that reaches any server.
func followUndrain(m *pb.Operation, st *inventory.State, p *inventory.Pool, d *inventory.Droplet, elapsed time.Duration) error {
	m.Title = "Undraining " + d.Upstream.Name + " in " + p.Name
	isDone, fix := st.Err == nil && d.Phase == inventory.Serving && st.Reports().CountUp(d) > 0, "see `doproxy status`"
	why := "waiting for fresh health checks on all nodes"
	for _, n := range st.SortedNodes() {
		s := n.Health(d)
		if s.Health == inventory.Up && n.AppliedServers() >= d.Mod || n.HAProxy == "failed" || eligibility.ReachesNoServer(st, n) {
			continue
		}
		isDone = false
		if failure := healthcheck.Describe(s.Check, 0); failure != "" {
			why, fix = "the health check fails on "+n.Name+": "+failure, healthcheck.MemberFix(s.Check)
		}
	}
	if isDone {
		m.State = pb.Operation_STATE_SUCCEEDED
		return nil
	}
	if m.Message = why; elapsed < MemberDeadline(p) {
		return nil
	}
	return api.OperationStalled(fmt.Sprintf("%s is not serving after %s: %s", d.Upstream.Name, api.FormatDuration(MemberDeadline(p)), why),
		fix, "it returns to rotation once it is healthy; `doproxy drain "+d.Upstream.Name+"` prevents that")
}
