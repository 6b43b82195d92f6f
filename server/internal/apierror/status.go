package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
)

func poolNotFound(pool string) error {
	return &api.Error{Code: codes.NotFound, Reason: api.ReasonPoolNotFound,
		Message:  fmt.Sprintf("pool %q not found: list pools with doproxy pools", pool),
		Metadata: map[string]string{"pool": pool}, Missing: []string{api.PoolName(pool)}}
}

func dropletNotFound(names []string) error {
	quoted, missing := make([]string, len(names)), make([]string, len(names))
	for i, n := range names {
		quoted[i], missing[i] = api.Quote(n), n
		if !strings.Contains(n, "/") {
			missing[i] = api.DropletName("-", n)
		}
	}
	return &api.Error{Code: codes.NotFound, Reason: api.ReasonDropletNotFound, Claim: api.NothingChanged,
		Message: fmt.Sprintf("droplet %s not found: list droplets with doproxy print",
			strings.Join(quoted, ", ")),
		Metadata: map[string]string{"droplets": strings.Join(names, " ")}, Missing: missing}
}

// outOfBounds says that a pool cannot want n droplets.
func outOfBounds(p *inventory.Pool, n int64) error {
	bound, fix := fmt.Sprintf("above its max of %d", p.Max), "raise max (doproxy apply)"
	if n < int64(p.Min) {
		bound, fix = fmt.Sprintf("below its min of %d", p.Min), "lower min (doproxy apply)"
	}
	return &api.Error{Code: codes.OutOfRange, Reason: api.ReasonOutOfBounds,
		Message: fmt.Sprintf("cannot scale pool %s to %d droplets, %s: use %d to %d, or %s; the desired size is still %d",
			p.Name, n, bound, p.Min, p.Max, fix,
			p.Desired),
		Metadata: map[string]string{"pool": p.Name, "desired": fmt.Sprint(p.Desired), "asked": fmt.Sprint(n),
			"min": fmt.Sprint(p.Min), "max": fmt.Sprint(p.Max)}}
}

// noAutoscaler is for a request that is about an autoscaler which does, as it says, what a pool has none for.
func noAutoscaler(p *inventory.Pool, does string) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonNoAutoscaler, Subject: api.PoolName(p.Name),
		Message:  fmt.Sprintf("pool %s has no autoscaler that %s: set autoscaling.mode (doproxy apply)", p.Name, does),
		Metadata: map[string]string{"pool": p.Name}}
}

func requestNotFound(id string) error {
	return &api.Error{Code: codes.NotFound, Reason: api.ReasonRequestNotFound, Metadata: map[string]string{"request_id": id},
		Message: fmt.Sprintf("you sent no create or delete request with id %s in the last hour", api.Quote(id))}
}

func rolloutChanged(r *inventory.Rollout, want int64) error {
	return &api.Error{Code: codes.Aborted, Reason: api.ReasonRolloutChanged, Claim: api.NothingChanged,
		Metadata: map[string]string{"generation": fmt.Sprint(r.Generation)},
		Message: fmt.Sprintf("generation %d is outdated: pool %s is at generation %d (doproxy rollout status %[2]s)",
			want, r.Pool, r.Generation)}
}

// rolloutError is a FAILED_PRECONDITION of a request about a pool's rollout.
func rolloutError(reason, pool, message string) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: reason, Claim: api.NothingChanged, Subject: api.RolloutName(pool),
		Message: message, Metadata: map[string]string{"pool": pool}}
}

func noRollout(r *inventory.Rollout, verb string) error {
	return rolloutError(api.ReasonNoRollout, r.Pool, fmt.Sprintf("there is nothing to %s: generation %d of pool %s is rolled out; to start "+
		"rollouts manually, set rollout.start to manual (doproxy apply)", verb, r.Generation, r.Pool))
}

func rolloutNotPaused(r *inventory.Rollout) error {
	state := fmt.Sprintf("it is in progress (doproxy rollout status %s --watch)", r.Pool)
	if r.Phase == inventory.RolloutComplete {
		state = fmt.Sprintf("generation %d is rolled out", r.Generation)
	}
	return rolloutError(api.ReasonRolloutNotPaused, r.Pool, fmt.Sprintf("the rollout of pool %s is not paused: %s; to resume a paused "+
		"pool, run `doproxy resume %[1]s`", r.Pool, state))
}

// rolloutPending refuses a restart that would give all droplets a template of which that is not decided yet.
func rolloutPending(r *inventory.Rollout, canUndo bool) error {
	state, fix := "is paused", fmt.Sprintf("resume it with `doproxy rollout resume %s`", r.Pool)
	if r.Phase == inventory.RolloutCanary && r.Paused == nil {
		state, fix = "is in canary analysis", fmt.Sprintf("wait for the result, promote it with `doproxy rollout promote %s`", r.Pool)
	}
	if canUndo {
		fix += fmt.Sprintf(", or roll back with `doproxy rollout undo %s`", r.Pool)
	}
	return rolloutError(api.ReasonRolloutPending, r.Pool, fmt.Sprintf("the rollout of generation %d in pool %s %s, which a restart would "+
		"override: %s, then restart", r.Generation, r.Pool, state, fix))
}

func noVariants(p *inventory.Pool) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonNoVariants, Subject: api.PoolName(p.Name),
		Metadata: map[string]string{"pool": p.Name},
		Message: fmt.Sprintf("there is nothing to rebalance in pool %s: its template has no variants; to replace all droplets, run "+
			"`doproxy rollout restart %[1]s`", p.Name)}
}

func noCanary(r *inventory.Rollout) error {
	state := fmt.Sprintf("generation %d is already rolling out to all droplets", r.Generation)
	switch {
	case r.Phase == inventory.RolloutComplete:
		state = fmt.Sprintf("generation %d is rolled out", r.Generation)
	case r.Paused != nil:
		state = fmt.Sprintf("its rollout is paused; resume it with `doproxy rollout resume %s`", r.Pool)
	}
	return rolloutError(api.ReasonNoCanary, r.Pool, fmt.Sprintf("pool %s has no canary to promote: %s", r.Pool, state))
}

// nothingToUndo says why it is not clear to which template a pool would go back, and between which it can choose.
func nothingToUndo(p *inventory.Pool, history []*inventory.Generation, why string) error {
	message := fmt.Sprintf("there is nothing to undo in pool %s: %s", p.Name, why)
	hash := p.Template.Hash()
	hasRollback := slices.ContainsFunc(history, func(g *inventory.Generation) bool {
		return g.Trigger == inventory.TriggerUndo || g.Trigger == inventory.TriggerRevert
	})
	if others := slices.DeleteFunc(history, func(g *inventory.Generation) bool { return g.Template.Hash() == hash }); len(others) > 0 {
		message += fmt.Sprintf("; to roll back to another template, name its generation (doproxy rollout undo %[2]s --to N): %[1]s",
			generationNumbers(others), p.Name)
	} else if hasRollback {
		message += fmt.Sprintf("; use --to N to select a generation from `doproxy rollout history %s`", p.Name)
	}
	return rolloutError(api.ReasonNothingToUndo, p.Name, message)
}

func generationNotFound(pool string, number int64, history []*inventory.Generation) error {
	return &api.Error{Code: codes.NotFound, Reason: api.ReasonGenerationNotFound, Claim: api.NothingChanged,
		Missing: []string{api.GenerationName(pool, number)}, Metadata: map[string]string{"pool": pool},
		Message: fmt.Sprintf("generation %d is not in the history: pool %s has %s (doproxy rollout history %[2]s)",
			number, pool, cmp.Or(generationNumbers(history), "only 1"))}
}

func generationNumbers(history []*inventory.Generation) string {
	var numbers []string
	for _, g := range history {
		numbers = append(numbers, fmt.Sprint(g.Number))
	}
	return strings.Join(numbers, ", ")
}

// overtaken is for a rollout that is followed and whose place another one took. former may be nil.
func overtaken(pool string, followed int64, by, former *inventory.Generation) error {
	message := fmt.Sprintf("generation %d superseded generation %d in pool %s", by.Number, followed, pool)
	template := "an earlier template"
	if by.Restored > 0 {
		template = fmt.Sprintf("the template of generation %d", by.Restored)
	}
	switch by.Trigger {
	case inventory.TriggerRevert:
		message = fmt.Sprintf("the canary of generation %d in pool %s was worse than the other droplets: generation %d rolls back to %s",
			followed, pool, by.Number, template)
		if former != nil && former.Analysis == nil && former.Failure != "" {
			message = fmt.Sprintf("generation %d of pool %s was rolled back to %s: %s", followed, pool, template, former.Failure)
		}
		if former != nil && former.Analysis != nil {
			message += " (doproxy rollout history " + pool + " shows the metrics)"
		}
	case inventory.TriggerUndo:
		message = fmt.Sprintf("generation %d in pool %s was undone: generation %d rolls back to %s", followed, pool, by.Number, template)
	}
	return &api.Error{Code: codes.Aborted, Reason: api.ReasonOverridden, Message: message,
		Metadata: map[string]string{"pool": pool, "generation": fmt.Sprint(by.Number), "trigger": string(by.Trigger)}}
}

func poolNotEmpty(p *inventory.Pool, droplets []*inventory.Droplet) error {
	scale := "scale it to 0"
	if p.Autoscaling.ChangesSize() { // 0 would be the least size
		scale = fmt.Sprintf("doproxy scale %s=0 --fixed", p.Name)
	}
	message := fmt.Sprintf("pool %s still has %d droplets (desired: %d): %s (its min is %d) and wait until they are deleted", p.Name,
		len(droplets), p.Desired, scale, p.Min)
	var protected []string
	for _, d := range droplets {
		if d.Protected {
			protected = append(protected, d.Name)
		}
	}
	if len(protected) > 0 {
		message += "; some are protected from deletion: doproxy unprotect " + strings.Join(protected, " ")
	}
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonPoolNotEmpty, Message: message, Subject: api.PoolName(p.Name),
		Metadata: map[string]string{"pool": p.Name, "droplets": fmt.Sprint(len(droplets)), "desired": fmt.Sprint(p.Desired)}}
}

// poolChanged is for a pool that has another etag than it must; have is empty if
// there is no such pool.
func poolChanged(pool, want, have string) error {
	what := "changed since etag " + api.Quote(want) + " was read"
	switch {
	case have == "":
		what = "was deleted concurrently"
	case want == api.NoPool:
		what = "was created concurrently"
	}
	return &api.Error{Code: codes.Aborted, Reason: api.ReasonPoolChanged, Claim: api.NothingChanged,
		Message:  fmt.Sprintf("pool %s %s: read it again and retry", pool, what),
		Metadata: map[string]string{"pool": pool, "etag": have}}
}

func inventoryChanged(have string) error {
	return &api.Error{Code: codes.Aborted, Reason: api.ReasonInventoryChanged, Claim: api.NothingChanged,
		Message:  "the inventory changed since it was printed: run doproxy print again",
		Metadata: map[string]string{"etag": have}}
}

func requestIDReused(id, first string) error {
	wrong := api.Violations{{Field: "request_id", Value: id,
		Fix: "was used within the last hour for another change (" + first + "): use a new one"}}
	return &api.Error{Code: codes.InvalidArgument, Reason: api.ReasonRequestIDReused, Message: wrong.String(), Violations: wrong,
		Metadata: map[string]string{"request_id": id, "first": first}}
}

func overridden(pool string, desired int) error {
	return &api.Error{Code: codes.Aborted, Reason: api.ReasonOverridden,
		Message: fmt.Sprintf("the desired size of pool %s has since been lowered to %d: some of the requested droplets will not be created", pool,
			desired),
		Metadata: map[string]string{"pool": pool, "desired": fmt.Sprint(desired)}}
}

// partlyApplied says how far an Apply of several transactions came.
func partlyApplied(err error, done, all int) error {
	if done == 0 {
		return err
	}
	cause := explain(err)
	if cause == nil {
		st := status.Convert(toStatus(err))
		cause = &api.Error{Code: st.Code(), Reason: api.ReasonInternal, Message: st.Message()}
	}
	return &api.Error{Code: cause.Code, Reason: cause.Reason, Cause: err, Subject: "apply",
		Message:  fmt.Sprintf("only %d of %d were applied: %s; repeat the apply to continue", done, all, cause.Message),
		Metadata: map[string]string{"done": fmt.Sprint(done), "all": fmt.Sprint(all)}}
}

// answerChanged is for a request that would do something other than what was shown.
func answerChanged(have string) error {
	return &api.Error{Code: codes.Aborted, Reason: api.ReasonPlanChanged, Claim: api.NothingChanged, Metadata: map[string]string{"etag": have},
		Message: "the plan changed since it was shown: review it again"}
}

// tokenRefused is for a deletion that DigitalOcean does not let doproxy carry out.
func tokenRefused(p *inventory.Pool) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonCreatesBlocked, Subject: api.PoolName(p.Name),
		Message: "DigitalOcean rejects requests with doproxy's token: " + p.Reason,
		Metadata: map[string]string{"pool": p.Name, "field": inventory.TokenField,
			"fix": p.BackoffFix() + ": the deletion is recorded and then continues automatically"}}
}

func settingsChanged(want, have string) error {
	return &api.Error{Code: codes.Aborted, Reason: api.ReasonSettingsChanged, Claim: api.NothingChanged,
		Message: fmt.Sprintf("the settings changed since etag %s was read: read them again and retry",
			api.Quote(want)),
		Metadata: map[string]string{"etag": have}}
}

// unreadable is for a change to a record that was set aside.
func unreadable(key, why string) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonRecordUnreadable, Subject: key,
		Message: fmt.Sprintf("record %s cannot be read: %s", key, why),
		Claim:   api.NothingChanged,
		Advice: fmt.Sprintf("inspect it (doproxy store get %s), delete it (doproxy store delete %[1]s), or install the newer doproxy that "+
			"wrote it", key),
		Metadata: map[string]string{"key": key, "error": why}}
}

func nodeNotFound(node string, known []string) error {
	return &api.Error{Code: codes.NotFound, Reason: api.ReasonNodeNotFound,
		Message:  fmt.Sprintf("node %q not found; known nodes: %s", node, cmp.Or(strings.Join(known, ", "), "none")),
		Metadata: map[string]string{"node": node}, Missing: []string{api.NodeName(node)}}
}

func lastNode(node string) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonLastNode, Subject: api.NodeName(node),
		Message: fmt.Sprintf("%s is the only serving node, so draining it would stop all traffic: "+
			"undrain another node first (doproxy node undrain)", node),
		Metadata: map[string]string{"node": node}}
}

func nodeAlive(node string) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonNodeAlive, Subject: api.NodeName(node),
		Message:  fmt.Sprintf("node %s is alive: stop its agent first, or drain it (doproxy node drain %s)", node, node),
		Metadata: map[string]string{"node": node}}
}

func nodeSilent(nodes ...string) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonNodeSilent, Claim: api.NothingChanged, Subject: api.NodeName(nodes[0]),
		Message: "the agent is unresponsive on " + enumerate(nodes),
		Metadata: map[string]string{"node": strings.Join(nodes, ","), "fix": "start it there (`systemctl start doproxy`), or name the " +
			"other nodes\n" +
			"if the node is permanently gone: `doproxy node forget " + nodes[0] + "`"}}
}

// restartUnderWay says whose restart comes first.
func restartUnderWay(m *inventory.Member) error {
	state := "has not finished its restart"
	fix := fmt.Sprintf("wait for it (doproxy nodes); if it is permanently gone: doproxy node forget %s", m.Name)
	if !m.Drained.IsZero() {
		state = "is drained for its restart"
		fix = fmt.Sprintf("wait for it; if the restart was abandoned: doproxy node undrain %s", m.Name)
	}
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonRestartUnderWay, Claim: api.NothingChanged,
		Subject: api.NodeName(m.Name),
		Message: fmt.Sprintf("node %s %s, requested by %s at %s, and agents restart one at a time: %s",
			m.Name, state, cmp.Or(m.Restarter, "somebody"), m.RestartSince.Format(time.RFC3339), fix),
		Metadata: map[string]string{"node": m.Name, "identity": m.Restarter}}
}

// restartsUnderWay refuses a rolling restart, or the restart of one agent, beside the one that is carried out.
func restartsUnderWay(r *inventory.RollingRestart) error {
	identity := "somebody"
	if r.Cause != nil {
		identity = cmp.Or(r.Cause.Identity, identity)
	}
	node := r.Current().Node
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonRestartUnderWay, Claim: api.NothingChanged,
		Subject: api.NodeName(node),
		Message: fmt.Sprintf("a rolling restart is in progress on %s, requested by %s at %s", node, identity,
			r.Requested.Format(time.RFC3339)),
		Metadata: map[string]string{"node": node, "identity": identity,
			"fix": "follow it with `doproxy node restart --follow`, or cancel it with `doproxy node restart --cancel`"}}
}

// noSupervisor says that the agents of nodes would stay away.
func noSupervisor(nodes ...string) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonNoSupervisor, Claim: api.NothingChanged,
		Subject: api.NodeName(nodes[0]),
		Message: "no supervisor was detected that would restart the agent on " + enumerate(nodes),
		Metadata: map[string]string{"node": strings.Join(nodes, ","), "fix": "restart it manually, one node at a time: `systemctl restart " +
			"doproxy`\n" +
			"to enable remote restarts, install this version's doproxy.service there, which sets DOPROXY_SUPERVISOR"}}
}

// nodeUnfit says why an address cannot go to a node; node may be empty for any.
func nodeUnfit(node, why string) error {
	subject := "nodes"
	if node != "" {
		subject = api.NodeName(node)
	}
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonNodeUnfit, Claim: api.NothingChanged, Subject: subject, Message: why,
		Metadata: map[string]string{"node": node}}
}

func reservedIPUnknown(address string, known []string) error {
	return &api.Error{Code: codes.NotFound, Reason: api.ReasonReservedIPNotFound,
		Message: fmt.Sprintf("%s is not in ingress.reserved_ips (%s): add it (doproxy apply) so that doproxy can move it",
			address, cmp.Or(strings.Join(known, ", "), "none")),
		Metadata: map[string]string{"address": address}, Missing: []string{"reservedIps/" + address}}
}

func paused(p *inventory.Pause) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonPaused, Claim: api.NothingChanged, Subject: "pause",
		Message: pausedText(p, "") + ": resume first (doproxy resume)"}
}

func nothingHeld(pool string) error {
	subject, of := "pools", ""
	if pool != "" {
		subject, of = api.PoolName(pool), " of pool "+pool
	}
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonNothingHeld, Subject: subject,
		Message: "the scale-in guard blocks no droplets" + of + ": there is nothing to confirm (doproxy status shows blocked removals)"}
}

func notHeld(names, held []string) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonNotHeld, Claim: api.NothingChanged, Subject: strings.Join(names, " "),
		Message: fmt.Sprintf("the scale-in guard does not block %s: it blocks %s",
			strings.Join(names, ", "), enumerate(held)),
		Metadata: map[string]string{"droplets": strings.Join(names, " ")}}
}

func notEmpty(what string) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonStoreNotEmpty, Claim: api.NothingChanged, Subject: "meta",
		Message: "the store is not empty: it holds " + what + "; only a store that lost its inventory can be rebuilt"}
}

func undrained(node string) error {
	return &api.Error{Code: codes.Aborted, Reason: api.ReasonOverridden,
		Message:  fmt.Sprintf("the drain was cancelled: node %s was put back into service", node),
		Metadata: map[string]string{"node": node}}
}

// notMoved is for a failover that was given up, or replaced by another.
func notMoved(address, to string, a *inventory.Assignment) error {
	message := fmt.Sprintf("reserved IP %s did not move to %s: it is assigned to %s", address, to, cmp.Or(a.Node, "no node"))
	switch {
	case a.Want != "":
		message += ", and another request is moving it to " + nodeOrAny(a.Want)
	case a.Error != "":
		message += ": " + a.Error
	}
	return &api.Error{Code: codes.Aborted, Reason: api.ReasonOverridden, Message: message,
		Metadata: map[string]string{"address": address, "node": a.Node}}
}

var (
	errShuttingDown = &api.Error{Code: codes.Unavailable, Reason: api.ReasonShuttingDown, Retry: time.Second,
		Message: "this node is shutting down: the operation continues; follow it on another node"}
	errNotReady = &api.Error{Code: codes.Unavailable, Reason: api.ReasonInventoryNotReady, Retry: time.Second,
		Message: "this node has no copy of the inventory yet: the store has not responded since the agent started"}
)

// behind is for a node whose copy does not come as far as the store has.
func behind(cause error) error {
	return &api.Error{Code: codes.Unavailable, Reason: api.ReasonNodeBehind, Retry: 2 * time.Second, Cause: cause,
		Message: "this node's copy of the inventory lags behind the store", Claim: api.NothingChanged, Advice: "try again, or use another node"}
}

// untrusted is for a store that answers, and whose records are not to be acted on.
func untrusted(cause error) error {
	fix := "if the store was lost, recreate the inventory with `doproxy rebuild`; see docs/disaster-recovery.md#the-store-is-lost"
	switch {
	case errors.Is(cause, inventory.ErrSchema):
		fix = "use a node that runs the newer version"
	case errors.Is(cause, inventory.ErrMoved):
		fix = "see docs/storage.md#migrate-between-stores"
	}
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonUntrusted, Cause: cause,
		Message: cause.Error(), Claim: noHarm, Advice: fix}
}

// uncommitted is for an error of Store.Commit other than ErrConflict.
func uncommitted(err error, requestID string) error {
	if !errors.Is(err, inventory.ErrUnavailable) && !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, context.Canceled) {
		return err
	}
	if errors.Is(err, inventory.ErrNotMember) || errors.Is(err, inventory.ErrRejected) {
		return err
	}
	fix := "check doproxy status before retrying; retries with a request id are idempotent"
	if requestID != "" {
		fix = "retry with the same request id, which is idempotent"
	}
	return &api.Error{Code: codes.Unavailable, Reason: api.ReasonOutcomeUnknown, Retry: 2 * time.Second, Cause: err,
		Message: "the store timed out and may have lost its quorum: the change may or may not have been made; " +
			"traffic is not affected: " + fix,
		Metadata: map[string]string{"request_id": requestID}}
}

// noHarm is the claim of errors that the store causes.
const noHarm = "traffic is not affected and " + api.NothingChanged

// explain returns the answer that an error becomes; nil if it has a status of its own.
func explain(err error) *api.Error {
	if p, ok := errors.AsType[*api.Error](err); ok {
		return p
	}
	if e, ok := errors.AsType[*inventory.NotMemberError](err); ok { // another node may be one
		return &api.Error{Code: codes.Unavailable, Reason: api.ReasonStoreUnavailable, Message: e.Text, Claim: noHarm}
	}
	switch {
	case errors.Is(err, inventory.ErrRejected):
		return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonStoreRejects, Subject: "store",
			Message: err.Error(), Claim: noHarm, Advice: "see docs/troubleshooting.md#the-store-is-read-only"}
	case errors.Is(err, inventory.ErrUnavailable):
		return &api.Error{Code: codes.Unavailable, Reason: api.ReasonStoreUnavailable, Retry: 2 * time.Second,
			Message: "the store is not responding", Claim: noHarm, Advice: "try again when it is available (see doproxy status)"}
	case errors.Is(err, inventory.ErrConflict):
		return &api.Error{Code: codes.Aborted, Reason: api.ReasonContended, Retry: time.Second,
			Message: "the change repeatedly conflicted with concurrent changes", Claim: api.NothingChanged, Advice: "try again"}
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return nil
	}
	if _, ok := status.FromError(err); ok {
		return nil
	}
	return &api.Error{Code: codes.Internal, Reason: api.ReasonInternal, Message: "internal error: " + err.Error()}
}

// toStatus is the one place that turns errors into what goes over the wire.
func toStatus(err error) error {
	if err == nil {
		return nil
	}
	if p := explain(err); p != nil {
		return p.GRPCStatus().Err()
	}
	switch {
	case errors.Is(err, context.Canceled):
		return status.Error(codes.Canceled, "the client cancelled the request")
	case errors.Is(err, context.DeadlineExceeded):
		return status.Error(codes.DeadlineExceeded, "the request deadline was exceeded")
	}
	return err
}

// enumerate writes names for people, the first ones if there are many.
func enumerate(names []string) string {
	const most = 50
	if over := len(names) - most; over > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), over)
	}
	return strings.Join(names, ", ")
}
