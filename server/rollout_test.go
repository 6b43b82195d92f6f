package server_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// serveTemplate makes n droplets of the pool web that serve and have its template.
func (c *cluster) serveTemplate(n int) {
	c.t.Helper()
	p := c.pool("web")
	var droplets []*inventory.Droplet
	for i := range n {
		d := droplet(int64(i), inventory.Serving)
		d.TemplateHash = p.Template.Hash()
		droplets = append(droplets, d)
	}
	c.put(droplets...)
}

// rollout returns the record of the pool web's; nil if there is none.
func (c *cluster) rollout() *inventory.Rollout {
	c.t.Helper()
	kv := must(inventory.Get(context.Background(), c.store, keys.Rollout("web")))
	if kv.Mod == 0 {
		return nil
	}
	return must(inventory.Decode[inventory.Rollout](keys, kv))
}

// TestRolloutForecastNamesFullLimit: a change that would begin a rollout says beforehand which limit has no room for it.
func TestRolloutForecastNamesFullLimit(t *testing.T) {
	c := newCluster(t, 1)
	pool := webPool()
	c.apply(pool)
	c.serveTemplate(2)
	must(c.nodes[0].pools.ScalePool(t.Context(), desired(2)))
	pool.Template.Image = "debian-13-x64"
	dry := wants(pool)
	dry[0].ValidateOnly = true
	for limit, want := range map[int]string{3: "", 2: "limits.droplets is 2 and 2 are in use across all pools"} {
		_, op := inventory.Put(keys, &inventory.Settings{Limits: inventory.Limits{Droplets: &limit}})
		c.commit(inventory.Txn{Ops: []inventory.Op{op}})
		f := must(c.nodes[0].applyAll(t, dry...))[0].GetPool().GetForecast()
		if got := fmt.Sprint(f.GetConditions()); f.GetRollout().GetReplaces() != 2 || !strings.Contains(got, want) || want == "" && got != "[]" {
			t.Errorf("limits.droplets %d: %v", limit, f)
		}
	}
}

// TestTemplateWrittenOtherwise: the same tags in another order and letter case change nothing, and droplets keep their template's hash.
func TestTemplateWrittenOtherwise(t *testing.T) {
	c := newCluster(t, 1)
	pool := webPool()
	pool.Template.Tags = []string{"web", "prod"}
	c.apply(pool)
	c.serveTemplate(2)
	before := c.pool("web").Template.Hash()
	pool.Template.Tags = []string{"Prod", "web"}
	result := must(c.nodes[0].applyAll(t, wants(pool)...))[0]
	if r := c.rollout(); r != nil || c.pool("web").Template.Hash() != before || len(result.GetPool().GetChanges()) > 0 {
		t.Errorf("the rollout is %+v, the answer %v", r, result)
	}
}

// Whatever request changes a template begins a rollout in the same transaction, and no other does.
func TestTemplateChange(t *testing.T) {
	ctx := t.Context()
	c := newCluster(t, 1)
	n := c.nodes[0]
	pool := webPool()
	c.apply(pool)
	c.serveTemplate(2)
	must(n.pools.ScalePool(ctx, desired(3)))
	pool.Max, pool.Desired = 20, proto.Int32(3)
	c.apply(pool)
	if r := c.rollout(); r != nil {
		t.Fatalf("a rollout without another template: %+v", r)
	}
	pool.Template.Image = "debian-13-x64"
	dry := replacing(pool)
	dry.ValidateOnly = true
	must(n.pools.UpdatePool(ctx, dry))
	if r := c.rollout(); r != nil {
		t.Fatalf("a dry run began %+v", r)
	}
	c.apply(pool)
	r := c.rollout()
	if r == nil || r.Generation != 2 || r.Stable != 1 || r.Phase != inventory.RolloutProgressing || r.Mod != c.pool("web").Mod {
		t.Fatalf("after UpdatePool the rollout is %+v", r)
	}
	pool.Template.Size = "s-2vcpu-2gb"
	must(n.applyAll(t, wants(pool)...))
	if r := c.rollout(); r.Generation != 3 || r.Stable != 1 || r.Mod != c.pool("web").Mod {
		t.Fatalf("after Apply the rollout is %+v", r)
	}
	for number, want := range map[int64]string{1: "ubuntu-24-04-x64 s-1vcpu-1gb", 2: "debian-13-x64 s-1vcpu-1gb", 3: "debian-13-x64 s-2vcpu-2gb"} {
		g := must(inventory.Decode[inventory.Generation](keys, must(inventory.Get(ctx, c.store, keys.Generation("web", number)))))
		if got := g.Template.Image + " " + g.Template.Size; got != want || g.Ended.IsZero() != (number == 3) || (g.Cause == nil) != (number == 1) {
			t.Errorf("generation %d is %+v, want %s", number, g, want)
		}
	}

	pool.Min, pool.Desired = 0, proto.Int32(0)
	c.apply(pool)
	for i := range 2 {
		c.commit(inventory.Txn{Ops: []inventory.Op{{Key: keys.Droplet("web", fmt.Sprintf("web-%d", i)), Delete: true}}})
	}
	must(n.pools.DeletePool(ctx, &pb.DeletePoolRequest{Name: "pools/web"}))
	for key := range c.contents() {
		if strings.Contains(key, "/rollouts/") || strings.Contains(key, "/generations/") {
			t.Errorf("%s outlasts its pool", key)
		}
	}
}

// One Apply changes the templates of as many pools as there can be, however long their histories are.
//
//test:tier full (slow)
func TestManyTemplateChanges(t *testing.T) {
	if testing.Short() {
		t.Skip("27 MB of templates take too long under the race detector")
	}
	c := newCluster(t, 1)
	var pools []*pb.Pool
	for i := range 60 {
		p := pathPool(fmt.Sprintf("p%d", i), fmt.Sprintf("/%d", i))
		p.Template = proto.CloneOf(p.Template)
		p.Template.UserData = strings.Repeat("x\n", 32<<10)
		pools = append(pools, p)
	}
	for round := range 7 {
		for _, p := range pools {
			p.Template.Image = fmt.Sprintf("image-%d", round)
		}
		if answers, err := c.nodes[0].applyAll(t, wants(pools...)...); err != nil || len(answers) != len(pools) {
			t.Fatalf("round %d: %d answers, %v", round, len(answers), err)
		}
	}
	kept := 0
	for key := range c.contents() {
		if strings.Contains(key, "/generations/p7/") {
			kept++
		}
	}
	if kept < 3 || kept > 5 {
		t.Errorf("%d generations of 64 KiB each are kept", kept)
	}
}

const webRollout = "pools/web/rollout"

// change gives the pool web another image, and this policy.
func (c *cluster) change(image string, policy *pb.RolloutPolicy) {
	c.t.Helper()
	pool := webPool()
	pool.Template.Image, pool.Rollout = image, policy
	c.apply(pool)
}

// finish replaces all droplets, as the leader does.
func (c *cluster) finish() {
	c.t.Helper()
	r := c.rollout()
	for i := range 2 {
		d := must(inventory.Decode[inventory.Droplet](keys, must(inventory.Get(context.Background(), c.store, keys.Droplet("web", fmt.Sprintf("web-%d", i))))))
		d.TemplateHash, d.Generation = c.pool("web").Template.Hash(), r.Generation
		c.put(d)
	}
	r.Phase, r.Stable, r.Paused = inventory.RolloutComplete, r.Generation, nil
	c.commit(inventory.Txn{Ops: []inventory.Op{inventory.Overwrite(keys, r, 0)}})
}

func TestRolloutRequests(t *testing.T) {
	ctx := t.Context()
	c := newCluster(t, 1)
	api1 := c.nodes[0].rollout
	c.apply(webPool())
	c.serveTemplate(2)

	// A pool whose template never changed.
	r := must(api1.GetRollout(ctx, &pb.GetRolloutRequest{Name: webRollout}))
	if r.Generation != 1 || r.Phase != "complete" || r.Updated != 2 {
		t.Errorf("the first rollout is %v", r)
	}
	if g := must(api1.ListGenerations(ctx, &pb.ListGenerationsRequest{Parent: "pools/web"})).Generations; len(g) != 1 || g[0].Template.Image != "ubuntu-24-04-x64" || g[0].Generation.Droplets != 2 {
		t.Errorf("the first history is %v", g)
	}
	refused := func(reason string, code codes.Code, call func() error) {
		t.Helper()
		before := c.contents()
		wantProblem(t, call(), code, reason)
		if !maps.Equal(before, c.contents()) {
			t.Error("a refused request changed something")
		}
	}
	pause := func() error {
		_, err := api1.PauseRollout(ctx, &pb.PauseRolloutRequest{Name: webRollout, Reason: "lunch"})
		return err
	}
	resume := func(generation int64) error {
		_, err := api1.ResumeRollout(ctx, &pb.ResumeRolloutRequest{Name: webRollout, Generation: generation})
		return err
	}
	promote := func() error {
		_, err := api1.PromoteRollout(ctx, &pb.PromoteRolloutRequest{Name: webRollout})
		return err
	}
	undo := func(to int64) error {
		_, err := api1.UndoRollout(ctx, &pb.UndoRolloutRequest{Name: webRollout, ToGeneration: to})
		return err
	}
	refused(api.ReasonNoRollout, codes.FailedPrecondition, func() error {
		_, err := api1.PauseRollout(ctx, &pb.PauseRolloutRequest{Name: webRollout, Generation: 1})
		return err
	})
	refused(api.ReasonRolloutNotPaused, codes.FailedPrecondition, func() error { return resume(0) })
	refused(api.ReasonNoCanary, codes.FailedPrecondition, promote)
	refused(api.ReasonNothingToUndo, codes.FailedPrecondition, func() error { return undo(0) })
	refused(api.ReasonGenerationNotFound, codes.NotFound, func() error { return undo(7) })

	c.change("debian-13-x64", &pb.RolloutPolicy{Start: "manual", Canary: &pb.Canary{}})
	r = must(api1.GetRollout(ctx, &pb.GetRolloutRequest{Name: webRollout}))
	if r.Phase != "canary" || r.Pause.GetReason() != "manual-start" || r.Outdated != 2 || r.Updated != 0 || r.Identity == "" || r.Trigger != "template" {
		t.Errorf("a rollout that waits: %v", r)
	}
	refused(api.ReasonRolloutChanged, codes.Aborted, func() error { return resume(1) })
	if err := resume(2); err != nil || c.rollout().Paused != nil || c.rollout().Phase != inventory.RolloutCanary {
		t.Errorf("resume: %v, %+v", err, c.rollout())
	}
	if err := pause(); err != nil || c.rollout().Paused.Message != "lunch" {
		t.Errorf("pause: %v, %+v", err, c.rollout())
	}
	restart := func() error {
		_, err := api1.RestartRollout(ctx, &pb.RestartRolloutRequest{Name: webRollout})
		return err
	}
	refused(api.ReasonRolloutPending, codes.FailedPrecondition, restart) // it would drop the pause, and pass the canary
	if err := resume(0); err != nil {
		t.Error(err)
	}
	refused(api.ReasonRolloutPending, codes.FailedPrecondition, restart)
	if err := promote(); err != nil || c.rollout().Phase != inventory.RolloutProgressing || c.rollout().Paused != nil {
		t.Errorf("promote: %v, %+v", err, c.rollout())
	}
	refused(api.ReasonNoCanary, codes.FailedPrecondition, promote)
	c.finish()
	if d := must(c.nodes[0].drops.GetDroplet(ctx, &pb.GetDropletRequest{Name: "pools/web/droplets/web-0"})); d.Outdated || d.Generation != 2 {
		t.Errorf("a droplet of the new template: %v", d)
	}

	if g := must(api1.ListGenerations(ctx, &pb.ListGenerationsRequest{Parent: "pools/web"})).Generations[0].Generation; g.CompleteTime == nil || g.Droplets != 2 {
		t.Errorf("the present generation is %v", g)
	}

	// Back, looked at first.
	dry := must(api1.UndoRollout(ctx, &pb.UndoRolloutRequest{Name: webRollout, ValidateOnly: true}))
	if dry.RestoredGeneration != 1 || dry.Forecast.GetReplaces() != 2 || dry.Forecast.GetAtOnce() != 1 || len(dry.Changes) != 1 || c.rollout().Generation != 2 {
		t.Errorf("a dry undo answers %v", dry)
	}
	done := must(api1.UndoRollout(ctx, &pb.UndoRolloutRequest{Name: webRollout, RequestId: "u-1"}))
	again := must(api1.UndoRollout(ctx, &pb.UndoRolloutRequest{Name: webRollout, RequestId: "u-1"}))
	if !proto.Equal(done, again) || done.Rollout.Generation != 3 || done.Rollout.Trigger != "undo" || done.Rollout.Pause != nil || done.Forecast != nil {
		t.Errorf("undo answers %v, then %v", done, again)
	}
	if p := c.pool("web"); p.Template.Image != "ubuntu-24-04-x64" || c.rollout().Phase != inventory.RolloutProgressing {
		t.Errorf("after undo the pool is %+v, its rollout %+v", p, c.rollout())
	}
	if d := must(c.nodes[0].drops.ListDroplets(ctx, &pb.ListDropletsRequest{})).Droplets; !d[0].Outdated {
		t.Errorf("a droplet of the former template: %v", d[0])
	}
	// Asked for once more in a hurry, it does not bring the bad template back.
	if err := undo(0); err != nil || c.rollout().Generation != 3 {
		t.Errorf("a repeated undo: got generation %d and error %v, want it to join generation 3", c.rollout().Generation, err)
	}
	if err := undo(2); err != nil || c.pool("web").Template.Image != "debian-13-x64" {
		t.Errorf("undo to a named generation: %v", err)
	}
	c.finish()

	restarted := must(api1.RestartRollout(ctx, &pb.RestartRolloutRequest{Name: webRollout}))
	if restarted.Rollout.Generation != 5 || restarted.Rollout.Outdated != 2 || restarted.Rollout.Trigger != "restart" {
		t.Errorf("restart answers %v", restarted)
	}
	if err := undo(0); err != nil || c.rollout().Phase != inventory.RolloutComplete {
		t.Errorf("a restart that is undone before it began: %v, %+v", err, c.rollout())
	}
	history := must(api1.ListGenerations(ctx, &pb.ListGenerationsRequest{Parent: "pools/web"})).Generations
	got := ""
	for _, g := range history {
		got += fmt.Sprintf("%d %s %d %d; ", g.Generation.Number, g.Generation.Trigger, g.Generation.SameAs, len(g.Changes))
	}
	if n := history[0].Generation.Droplets; n != 2 {
		t.Errorf("the generation of an undo that is complete has %d droplets", n)
	}
	if want := "6 undo 4 0; 5 restart 4 0; 4 undo 2 1; 3 undo 1 1; 2 template 0 1; 1 template 0 0; "; got != want {
		t.Errorf("history is %s, want %s", got, want)
	}
}

// Whoever follows a rollout hears of its end, of a pause, and of another that takes its place.
//
//test:race
func TestWatchRollout(t *testing.T) {
	c := newCluster(t, 1)
	c.apply(webPool())
	c.serveTemplate(2)
	watch := func(generation int64) (phases string, err error) {
		stream := must(c.nodes[0].rollout.WatchRollout(t.Context(), &pb.WatchRolloutRequest{Name: webRollout, Generation: generation}))
		for {
			m, err := stream.Recv()
			if errors.Is(err, io.EOF) {
				return phases, nil
			} else if err != nil {
				return phases, err
			}
			phases += fmt.Sprintf("%s %d/%d ", m.Rollout.Phase, m.Rollout.Updated, m.Rollout.Desired)
			if m.Rollout.Phase == "progressing" && m.Rollout.Pause == nil {
				go c.finish()
			}
		}
	}
	if got, err := watch(0); err != nil || got != "complete 2/2 " {
		t.Errorf("without a rollout: %q, %v", got, err)
	}
	c.change("debian-13-x64", nil)
	if got, err := watch(2); err != nil || !strings.HasPrefix(got, "progressing 0/2 ") || !strings.HasSuffix(got, "complete 2/2 ") {
		t.Errorf("to the end: %q, %v", got, err)
	}
	c.change("debian-14-x64", &pb.RolloutPolicy{Start: "manual"})
	if got, err := watch(0); err != nil || got != "progressing 0/2 " {
		t.Errorf("a rollout that waits: %q, %v", got, err)
	}
	if got, err := watch(2); err != nil || !strings.HasPrefix(got, "complete ") {
		t.Errorf("an earlier generation: got %q and %v, want it complete", got, err)
	}

	// One that DigitalOcean refuses does not go on by itself.
	c.change("debian-99-x64", nil)
	_, err := watch(3)
	wantProblem(t, err, codes.Aborted, api.ReasonOverridden)
	p := c.pool("web")
	p.Reason, p.RefusedField = "there is no such image", "template.image"
	c.commit(inventory.Txn{Ops: []inventory.Op{inventory.Overwrite(keys, p, 0)}})
	stream := must(c.nodes[0].rollout.WatchRollout(t.Context(), &pb.WatchRolloutRequest{Name: webRollout}))
	if m := must(stream.Recv()); m.Rollout.Phase != "progressing" || len(m.Conditions) == 0 {
		t.Errorf("a rollout that is refused: %v", m)
	}
	_, err = stream.Recv()
	wantProblem(t, err, codes.FailedPrecondition, api.ReasonCreatesBlocked)
	for _, detail := range status.Convert(err).Details() {
		if info, ok := detail.(*errdetails.ErrorInfo); ok && !strings.Contains(info.GetMetadata()["fix"], "`doproxy rollback web`") {
			t.Errorf("the fix is %s", info.GetMetadata()["fix"])
		}
	}
}

// A droplet that DigitalOcean refused to create is nothing to replace: a pool that goes back to its former template has that at once.
func TestUndoOfARefusedTemplate(t *testing.T) {
	ctx := t.Context()
	c := newCluster(t, 1)
	c.apply(webPool())
	c.serveTemplate(2)
	c.change("debian-99-x64", nil)
	refused := droplet(2, inventory.Requested)
	refused.TemplateHash, refused.Generation = c.pool("web").Template.Hash(), 2
	c.put(refused)
	dry := must(c.nodes[0].rollout.UndoRollout(ctx, &pb.UndoRolloutRequest{Name: webRollout, ValidateOnly: true}))
	if f := dry.Forecast; f.GetReplaces() != 0 || f.GetCostHourlyChangeMicros() != 0 {
		t.Errorf("the forecast of the undo is %v", f)
	}
	restart := must(c.nodes[0].rollout.RestartRollout(ctx, &pb.RestartRolloutRequest{Name: webRollout, ValidateOnly: true}))
	if f := restart.Forecast; f.GetReplaces() != 2 {
		t.Errorf("the forecast of a restart is %v", f)
	}
	if m := must(c.nodes[0].rollout.UndoRollout(ctx, &pb.UndoRolloutRequest{Name: webRollout})); m.Rollout.Phase != "complete" || m.Rollout.Outdated != 0 {
		t.Errorf("after the undo the rollout is %v", m.Rollout)
	}
}

// What a rollout says of an undo is what an undo would do.
func TestUndoGeneration(t *testing.T) {
	ctx := t.Context()
	c := newCluster(t, 1)
	c.apply(webPool())
	c.serveTemplate(2)
	check := func(when string, want int64) {
		t.Helper()
		r := must(c.nodes[0].rollout.GetRollout(ctx, &pb.GetRolloutRequest{Name: webRollout}))
		_, err := c.nodes[0].rollout.UndoRollout(ctx, &pb.UndoRolloutRequest{Name: webRollout, ValidateOnly: true})
		if r.UndoGeneration != want || (err == nil) != (want > 0) {
			t.Errorf("%s: undo_generation is %d, want %d; an undo gives %v", when, r.UndoGeneration, want, err)
		}
	}
	check("without a rollout", 0)
	c.change("debian-13-x64", nil)
	check("after a change", 1)
	d := droplet(0, inventory.Serving)
	d.TemplateHash, d.Generation = c.pool("web").Template.Hash(), 2
	c.put(d)
	must(c.nodes[0].rollout.PauseRollout(ctx, &pb.PauseRolloutRequest{Name: webRollout}))
	c.change("ubuntu-24-04-x64", nil)
	check("paused, and the former template applied", 0)
}

// A rollout is held up neither by healing that goes its way nor by the stall of the one before.
func TestWhatHoldsUpARollout(t *testing.T) {
	c := newCluster(t, 1)
	c.apply(webPool())
	c.serveTemplate(2)
	c.change("debian-13-x64", nil)
	since := c.rollout().Since
	tell := func(stalled time.Time) {
		c.tell(&inventory.Report{Node: "lb1", Conditions: []inventory.Condition{
			{Key: "replaced web", Type: condition.HealingReplacing, Pool: "web", Message: "web-1 is being replaced", Since: since},
			{Key: "rollout web", Type: condition.RolloutStalled, Pool: "web", Message: "no progress", Since: stalled},
		}})
	}
	held := func() (types []string) {
		stream := must(c.nodes[0].rollout.WatchRollout(t.Context(), &pb.WatchRolloutRequest{Name: webRollout}))
		for _, condition := range must(stream.Recv()).Conditions {
			if condition.Type != string(inventory.EventNoLeader) {
				types = append(types, condition.Type)
			}
		}
		return types
	}
	tell(since.Add(-time.Minute))
	if got := held(); len(got) > 0 {
		t.Errorf("held up by %v", got)
	}
	tell(since.Add(time.Minute))
	if got := held(); !slices.Equal(got, []string{string(condition.RolloutStalled)}) {
		t.Errorf("held up by %v, want the stall alone", got)
	}
}

func TestRebalancePool(t *testing.T) {
	ctx := t.Context()
	c := newCluster(t, 1)
	c.apply(webPool())
	pools := c.nodes[0].pools
	_, err := pools.RebalancePool(ctx, &pb.RebalancePoolRequest{Name: "pools/web"})
	wantProblem(t, err, codes.FailedPrecondition, api.ReasonNoVariants)

	p := c.pool("web")
	p.Template.Variants = []inventory.Variant{{Name: "large", Size: "s-4vcpu-8gb"}, {Name: "small"}}
	p.RefusedVariants = []inventory.RefusedVariant{{Variant: "large", RetryAt: time.Now().Add(time.Hour)}}
	c.commit(inventory.Txn{Ops: []inventory.Op{inventory.Overwrite(keys, p, 0)}})
	if got := must(pools.RebalancePool(ctx, &pb.RebalancePoolRequest{Name: "pools/web", ValidateOnly: true})); got.Forecast == nil || c.pool("web").Rebalance != nil {
		t.Errorf("a dry run answered %v", got)
	}
	got := must(pools.RebalancePool(ctx, &pb.RebalancePoolRequest{Name: "pools/web"}))
	if p := c.pool("web"); got.Pool.RebalanceTime == nil || p.Rebalance == nil || p.Rebalance.Cause == nil || len(p.RefusedVariants) > 0 {
		t.Errorf("it answered %v, and the record has %+v", got, p.Rebalance)
	}
}

// TestSecondUndo: a refused second undo offers the templates of before, and not the one that the first undo took away.
func TestSecondUndo(t *testing.T) {
	c := newCluster(t, 1)
	c.apply(webPool())
	c.serveTemplate(2)
	for _, image := range []string{"good", "bad"} {
		c.change(image, nil)
		c.finish()
	}
	rollouts := c.nodes[0].rollout
	must(rollouts.UndoRollout(t.Context(), &pb.UndoRolloutRequest{Name: webRollout}))
	c.finish()
	_, err := rollouts.UndoRollout(t.Context(), &pb.UndoRolloutRequest{Name: webRollout})
	wantProblem(t, err, codes.FailedPrecondition, api.ReasonNothingToUndo)
	if want := "generation 4 is already a rollback; to roll back to another template, name its generation (doproxy rollback web --to " +
		"N): 1; nothing"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %s", err, want)
	}
}

// TestUndoAfterRestart: a restart does not make an undo forget that the pool went back already.
func TestUndoAfterRestart(t *testing.T) {
	ctx := t.Context()
	c := newCluster(t, 1)
	c.apply(webPool())
	c.serveTemplate(2)
	c.change("bad", nil)
	c.finish()
	rollouts := c.nodes[0].rollout
	undone := must(rollouts.UndoRollout(ctx, &pb.UndoRolloutRequest{Name: webRollout}))
	must(rollouts.RestartRollout(ctx, &pb.RestartRolloutRequest{Name: webRollout}))
	again := must(rollouts.UndoRollout(ctx, &pb.UndoRolloutRequest{Name: webRollout, ValidateOnly: true}))
	if again.RestoredGeneration != undone.Rollout.Generation {
		t.Errorf("it goes back to generation %d, and the restart was of %d", again.RestoredGeneration, undone.Rollout.Generation)
	}
	c.finish()
	_, err := rollouts.UndoRollout(ctx, &pb.UndoRolloutRequest{Name: webRollout})
	wantProblem(t, err, codes.FailedPrecondition, api.ReasonNothingToUndo)
}

// A pool that is scaled in with its new template has the others leave, and replaces what stays.
func TestForecastOfFewer(t *testing.T) {
	c := newCluster(t, 1)
	c.apply(webPool())
	c.serveTemplate(2)
	pool := webPool()
	pool.Min, pool.Desired, pool.Template.Image = 1, new(int32(1)), "debian-13-x64"
	reqs := wants(pool)
	reqs[0].ValidateOnly = true
	if f := must(c.nodes[0].applyAll(t, reqs...))[0].GetPool().GetForecast(); f.GetRollout().GetReplaces() != 1 || len(f.GetDeletes()) != 1 {
		t.Errorf("the forecast is %v", f)
	}
}
