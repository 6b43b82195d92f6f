package server_test

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// applyAll sends all requests and returns what was answered before the error.
func (n *node) applyAll(t *testing.T, reqs ...*pb.ApplyRequest) ([]*pb.ApplyResponse, error) {
	t.Helper()
	stream := must(n.cluster.Apply(t.Context()))
	for _, req := range reqs {
		if err := stream.Send(req); err != nil {
			break // Recv says why
		}
	}
	_ = stream.CloseSend()
	var answers []*pb.ApplyResponse
	for {
		answer, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return answers, nil
		}
		if err != nil {
			return answers, err
		}
		answers = append(answers, answer)
	}
}

// pathPool is a pool for the requests below a path.
func pathPool(name, path string) *pb.Pool {
	p := webPool()
	p.Name, p.HostnamePrefix, p.Desired, p.Min = "pools/"+name, name, new(int32), 0
	p.Backend = &pb.Backend{Paths: []string{path}}
	return p
}

func wants(pools ...*pb.Pool) (reqs []*pb.ApplyRequest) {
	for _, p := range pools {
		reqs = append(reqs, &pb.ApplyRequest{Object: &pb.ApplyRequest_Pool{Pool: p}})
	}
	return reqs
}

// removing is wants for a change that may remove safeguards.
func removing(pools ...*pb.Pool) []*pb.ApplyRequest {
	reqs := wants(pools...)
	reqs[0].RemoveSafeguards = true
	return reqs
}

// Pools change together: they may exchange what only one can have.
func TestApplyTogether(t *testing.T) {
	c := newCluster(t, 1)
	n := c.nodes[0]
	if answers, err := n.applyAll(t, wants(pathPool("a", "/a"), pathPool("b", "/b"))...); err != nil || len(answers) != 2 || !answers[0].GetPool().GetCreated() || answers[0].PreviousEtag != "none" {
		t.Fatalf("%v, %v", answers, err)
	}
	mod := c.pool("a").Mod
	if answers, err := n.applyAll(t, wants(pathPool("a", "/b"), pathPool("b", "/c"), pathPool("c", "/a"))...); err != nil || len(answers) != 3 {
		t.Fatalf("%v, %v", answers, err)
	}
	if a, b, d := c.pool("a"), c.pool("b"), c.pool("c"); a.Mod == mod || a.Mod != b.Mod || b.Mod != d.Mod {
		t.Errorf("revisions %d, %d, %d: not one transaction", a.Mod, b.Mod, d.Mod)
	}
	// One that cannot be keeps all from changing, and all errors come at once.
	_, err := n.applyAll(t, wants(pathPool("a", "/x"), pathPool("b", "/a"), pathPool("d", "/a"))...)
	wantProblem(t, err, codes.InvalidArgument, api.ReasonInvalid)
	if s := fmt.Sprint(err); !strings.Contains(s, "pools/b.backend") || !strings.Contains(s, "pools/d.backend") {
		t.Errorf("%v", err)
	}
	if c.pool("a").Backend.Paths[0] != "/b" {
		t.Error("a pool changed beside one that was refused")
	}
	for _, reqs := range [][]*pb.ApplyRequest{nil, {{}}, wants(pathPool("a", "/x"), pathPool("a", "/y")), wants(nil)} {
		if _, err := n.applyAll(t, reqs...); err == nil {
			t.Errorf("%v is taken", reqs)
		}
	}
}

// What was shown is done, or nothing.
func TestApplyWhatWasShown(t *testing.T) {
	c := newCluster(t, 1)
	n := c.nodes[0]
	one, two, five := int32(1), int32(2), int32(5)
	must(n.applyAll(t, wants(pathPool("a", "/a"), pathPool("b", "/b"))...))
	reqs := func() []*pb.ApplyRequest {
		reqs := wants(pathPool("a", "/a"), pathPool("b", "/b"), pathPool("c", "/c"))
		reqs[0].GetPool().Desired, reqs[1].GetPool().Desired = &one, &two
		limits := &pb.Settings{Limits: &pb.Limits{Droplets: new(int32(50))}}
		return append(reqs, &pb.ApplyRequest{Object: &pb.ApplyRequest_Settings{Settings: limits}})
	}
	shown := func() []*pb.ApplyRequest {
		t.Helper()
		list := reqs()
		list[0].ValidateOnly = true
		answers := must(n.applyAll(t, list...))
		list = reqs()
		for _, req := range list {
			for _, answer := range answers {
				if answer.GetPool().GetPool().GetName() == req.GetPool().GetName() {
					req.Etag = answer.PreviousEtag
				}
			}
			if req.Etag == "" {
				t.Fatalf("no etag for %v in %v", req, answers)
			}
		}
		return list
	}
	for name, meanwhile := range map[string]func(){
		"scaled": func() {
			must(n.pools.ScalePool(t.Context(), &pb.ScalePoolRequest{Name: "pools/b", Target: &pb.ScalePoolRequest_Desired{Desired: five}}))
		},
		"created": func() { must(n.pools.UpdatePool(t.Context(), replacing(pathPool("c", "/d")))) },
		"deleted": func() { must(n.pools.DeletePool(t.Context(), &pb.DeletePoolRequest{Name: "pools/a"})) },
		"settings changed": func() {
			must(n.cluster.UpdateSettings(t.Context(), &pb.UpdateSettingsRequest{Settings: &pb.Settings{Limits: &pb.Limits{Droplets: new(int32(7))}}}))
		},
	} {
		list := shown()
		meanwhile()
		before := must(c.store.List(t.Context(), keys.Prefix()+"pools/"))
		_, err := n.applyAll(t, list...)
		reason := api.ReasonPoolChanged
		if name == "settings changed" {
			reason = api.ReasonSettingsChanged
		}
		wantProblem(t, err, codes.Aborted, reason)
		if after := must(c.store.List(t.Context(), keys.Prefix()+"pools/")); fmt.Sprint(after.KVs) != fmt.Sprint(before.KVs) {
			t.Errorf("%s meanwhile, and something changed", name)
		}
		must(n.applyAll(t, shown()...)) // looked at again
		// The same once more, as after an answer that was lost, changes nothing.
		if answers, err := n.applyAll(t, list...); err != nil || len(answers) != 4 || len(answers[0].GetPool().GetChanges()) > 0 {
			t.Errorf("%s: once more: %v, %v", name, answers, err)
		}
		must(n.pools.ScalePool(t.Context(), &pb.ScalePoolRequest{Name: "pools/a", Target: &pb.ScalePoolRequest_Desired{}}))
		must(n.pools.ScalePool(t.Context(), &pb.ScalePoolRequest{Name: "pools/c", Target: &pb.ScalePoolRequest_Desired{}}))
		must(n.pools.DeletePool(t.Context(), &pb.DeletePoolRequest{Name: "pools/c"}))
		must(n.cluster.UpdateSettings(t.Context(), &pb.UpdateSettingsRequest{Settings: &pb.Settings{}, UpdateMask: everyField}))
	}
}

// What one transaction does not take is done in several, and an error says how
// far it came.
//
//test:tier full (slow)
func TestApplyMuch(t *testing.T) {
	if testing.Short() {
		t.Skip("megabytes of user data take too long under the race detector")
	}
	c := newCluster(t, 1)
	n := c.nodes[0]
	var pools []*pb.Pool
	for i := range 100 {
		p := pathPool(fmt.Sprintf("p%d", i), fmt.Sprintf("/%d", i))
		p.Template = proto.CloneOf(p.Template)
		p.Template.UserData = strings.Repeat("x", 64<<10)
		pools = append(pools, p)
	}
	if answers, err := n.applyAll(t, wants(pools...)...); err != nil || len(answers) != 100 {
		t.Fatalf("%d answers, %v", len(answers), err)
	}
	// Each takes the path of the next, the last a new one.
	for i, p := range pools {
		p.Backend.Paths[0] = fmt.Sprintf("/%d", i+1)
	}
	if answers, err := n.applyAll(t, wants(pools...)...); err != nil || len(answers) != 100 {
		t.Fatalf("%d answers, %v", len(answers), err)
	}
	for i, p := range pools {
		p.Backend.Paths[0] = fmt.Sprintf("/%d", (i+1)%100)
	}
	must(n.applyAll(t, wants(pools...)...)) // only the last differs
	for i, p := range pools {
		p.Backend.Paths[0] = fmt.Sprintf("/%d", (i+2)%100)
	}
	_, err := n.applyAll(t, wants(pools...)...)
	wantProblem(t, err, codes.FailedPrecondition, api.ReasonExchangeTooLarge)
	if got := c.pool("p0").Backend.Paths[0]; got != "/1" {
		t.Errorf("p0 has %s", got)
	}
}

// When somebody changes a pool half way, the error says how far it came, and the
// rest stays as it is.
func TestApplyHalfWay(t *testing.T) {
	c := newCluster(t, 0)
	commits := 0
	c.before = func() {
		if commits++; commits == 3 {
			commits++
			must(c.nodes[1].pools.ScalePool(t.Context(), &pb.ScalePoolRequest{Name: "pools/p99", Target: &pb.ScalePoolRequest_Desired{Desired: 1}}))
		}
	}
	c.nodes = append(c.nodes, c.start("lb1"))
	c.before = nil
	c.nodes = append(c.nodes, c.start("lb2"))
	var pools []*pb.Pool
	for i := range 100 {
		pools = append(pools, pathPool(fmt.Sprintf("p%d", i), fmt.Sprintf("/%d", i)))
	}
	must(c.nodes[0].applyAll(t, wants(pools...)...)) // two commits
	reqs := wants(pools...)
	for _, req := range reqs {
		req.Etag = must(c.nodes[0].pools.GetPool(t.Context(), &pb.GetPoolRequest{Name: req.GetPool().Name})).Etag
		req.GetPool().Max = 7
	}
	answers, err := c.nodes[0].applyAll(t, reqs...)
	wantProblem(t, err, codes.Aborted, api.ReasonPoolChanged)
	if want := "only 60 of 100 were applied: pool p99 changed"; len(answers) != 60 || !strings.Contains(err.Error(), want) {
		t.Errorf("%d answers, %v; want %q", len(answers), err, want)
	}
	if a, b := c.pool("p0"), c.pool("p98"); a.Max != 7 || b.Max != 10 {
		t.Errorf("max of the first is %d, of one that was left %d", a.Max, b.Max)
	}
}

// Two pools that are changed or made at once cannot both get the same requests.
//
//test:race
func TestPathRace(t *testing.T) {
	for round := range 20 {
		c := newCluster(t, 2)
		must(c.nodes[0].applyAll(t, wants(pathPool("p0", "/0"))...))
		if round%2 == 0 {
			must(c.nodes[0].applyAll(t, wants(pathPool("p1", "/1"))...))
		}
		var calls sync.WaitGroup
		errs := make([]error, 2)
		calls.Go(func() { _, errs[0] = c.nodes[0].applyAll(t, wants(pathPool("p0", "/x"))...) })
		calls.Go(func() {
			_, errs[1] = c.nodes[1].pools.UpdatePool(t.Context(), replacing(pathPool("p1", "/x")))
		})
		calls.Wait()
		if (errs[0] == nil) == (errs[1] == nil) {
			t.Fatalf("round %d: one should have been refused: %v", round, errs)
		}
	}
}

// TestApplyOfADefault: writing down what holds anyway is no change, and no event.
func TestApplyOfADefault(t *testing.T) {
	c := newCluster(t, 1)
	n := c.nodes[0]
	c.apply(webPool())
	variants := func(region string) []*pb.Variant {
		return []*pb.Variant{{Name: "a", Region: region}, {Name: "b", Size: "s-2vcpu-2gb"}}
	}
	p := webPool()
	p.Template.Variants = variants("")
	c.apply(p)
	generation := c.rollout().Generation
	p.Policy, p.Template.Variants = &pb.Policy{Placement: "priority"}, variants(p.Template.Region)
	if res := must(n.applyAll(t, wants(p)...))[0].GetPool(); len(res.Changes) > 0 {
		t.Errorf("the changes are %v", res.Changes)
	}
	if c.pool("web").Policy.Placement != "priority" {
		t.Error("the pool's record is as before")
	}
	if got := c.rollout().Generation; got != generation {
		t.Errorf("it began generation %d", got)
	}
	p.Max++
	c.apply(p) // events are in order: when this one is there, all before it are
	var messages []string
	eventually(t, "the last event is listed", func() bool {
		messages = nil
		for _, e := range must(n.cluster.GetStatus(t.Context(), &pb.GetStatusRequest{})).Events {
			messages = append(messages, e.Message)
		}
		return strings.Contains(strings.Join(messages, "\n"), "max 10 → 11")
	})
	if len(messages) != 3 { // one for each apply that changed something
		t.Errorf("the events are %q", messages)
	}
}
