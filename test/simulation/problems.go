package simulation

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/test/agenttest"
)

// displays checks that `status`, the list and get commands, the web UI and pages show the same problems. It reads an API of its own,
// so that all responses are of one state, and the history does not change. w.mu guards its fields.
type displays struct {
	w       *world
	api     *server.Server
	mirror  fixedMirror
	conn    statusConn
	browser agenttest.Browser
	// compared identifies the conditions at the last comparison. The displays are compared whenever they change.
	compared string
	// shown has the type and pool of each condition that `status` has had.
	shown map[problem]bool
}

// fixedMirror has the state of the current check.
type fixedMirror struct {
	server.Mirror
	state *inventory.State
}

func (m *fixedMirror) State() *inventory.State { return m.state }

// statusConn gives the web UI a status, and empty responses to its other calls.
type statusConn struct {
	grpc.ClientConnInterface
	status *pb.GetStatusResponse
}

func (c *statusConn) Invoke(_ context.Context, _ string, _, reply any, _ ...grpc.CallOption) error {
	if status, ok := reply.(*pb.GetStatusResponse); ok {
		proto.Merge(status, c.status)
	}
	return nil
}

func newDisplays(w *world) *displays {
	d := &displays{w: w, shown: map[problem]bool{}}
	d.browser = agenttest.NewBrowser(&d.conn)
	var err error
	d.api, err = server.New(server.Options{
		Cluster: "test", Node: "observer", Keys: inventory.KeysOf("test"), Mirror: &d.mirror, Logger: slog.New(slog.DiscardHandler),
		// Reads use none of these.
		Store: struct{ inventory.Store }{}, Leaser: struct{ inventory.Leaser }{},
		Journal: struct{ server.Journal }{}, Local: struct{ server.Local }{},
	})
	w.must(err)
	return d
}

func (d *displays) check(state *inventory.State) {
	d.mirror.state = state
	paged := d.api.Problems()
	current := view.Each(paged, func(c inventory.Condition) string { return c.Key + c.Pool + c.Node + c.Message + c.Fix })
	if current != d.compared && state.Listed {
		d.compared = current
		if err := d.compare(api.ConditionsToProto(paged)); err != nil {
			d.w.failf("the displays of problems disagree: %v", err)
		}
	}

	for i := range state.Incidents.Values() {
		// An incident of a pool has lasted for many checks, except that of a rollback, which starts immediately.
		c := i.Condition
		isDue := c.Pool != "" && time.Since(c.Since) > checkTime
		if isDue && !d.shown[problem{c.Type, api.PoolName(c.Pool)}] {
			d.w.failf("a page says what `status` has never shown: %s: %s", c.Type, c.Message)
		}
	}
}

// compare returns the first difference from `status`. paged are the conditions from which incidents start.
func (d *displays) compare(paged []*pb.Condition) error {
	ctx := auth.NewContext(d.w.Context(), auth.Identity{Role: inventory.RoleAdmin})
	status, err := d.api.GetStatus(ctx, &pb.GetStatusRequest{Events: 1})
	if err != nil {
		return err
	}
	shown := withoutAdvice(view.Findings(status))
	if !slices.IsSortedFunc(shown, func(a, b view.Finding) int { return int(b.Condition.GetSeverity() - a.Condition.GetSeverity()) }) {
		return fmt.Errorf("`status` does not have the worst first: %q", lists.Map(shown, describeFinding))
	}

	if err := d.comparePages(shown, paged); err != nil {
		return err
	}
	if err := d.comparePools(ctx, shown); err != nil {
		return err
	}
	if err := d.compareNodes(ctx, shown); err != nil {
		return err
	}
	d.conn.status = status
	return d.compareCards(shown)
}

// comparePages checks that `status` has each condition that can page exactly once, and never below a less severe one.
func (d *displays) comparePages(shown []view.Finding, paged []*pb.Condition) error {
	missing := slices.Clone(paged)
	for _, worst := range shown {
		for _, f := range worst.All() {
			if f.Condition.GetSeverity() > worst.Condition.GetSeverity() {
				return fmt.Errorf("%s is folded into the less severe %s", f.Type, worst.Type)
			}
			i := slices.IndexFunc(missing, func(page *pb.Condition) bool { return isPageOf(page, f.Condition) })
			if i < 0 {
				return fmt.Errorf("`status` has %v, and the other pages are %v", f.Condition, missing)
			}
			missing = slices.Delete(missing, i, i+1)
			d.shown[problem{inventory.EventType(f.Type), f.Condition.GetPool()}] = true
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("`status` lacks %v", missing)
	}
	return nil
}

// isPageOf reports whether a page has the words of a condition in `status`, which says only once what a pool's clients get.
func isPageOf(page, shown *pb.Condition) bool {
	if page.GetType() != shown.GetType() || page.GetPool()+page.GetNode() != shown.GetPool()+shown.GetNode() {
		return false
	}
	cause := strings.TrimPrefix(shown.GetMessage(), "pool "+view.ID(shown.GetPool())+": ")
	return page.GetMessage() == shown.GetMessage() || page.GetMessage() == prose.Sentences(prose.FirstSentence(page.GetMessage()), cause)
}

func (d *displays) comparePools(ctx context.Context, shown []view.Finding) error {
	list, err := d.api.ListPools(ctx, &pb.ListPoolsRequest{})
	if err != nil {
		return err
	}
	names := lists.Map(list.GetPools(), (*pb.Pool).GetName)
	for _, name := range names {
		p, err := d.api.GetPool(ctx, &pb.GetPoolRequest{Name: name})
		if err != nil {
			return err
		}
		if err := compareListing("pool get", shown, view.PoolFindings(p), name); err != nil {
			return err
		}
	}
	return compareListing("pool list", shown, view.PoolFindings(list.GetPools()...), names...)
}

func (d *displays) compareNodes(ctx context.Context, shown []view.Finding) error {
	list, err := d.api.ListNodes(ctx, &pb.ListNodesRequest{})
	if err != nil {
		return err
	}
	return compareListing("node list", shown, view.NodeFindings(list.GetNodes()), lists.Map(list.GetNodes(), (*pb.Node).GetName)...)
}

// compareListing checks that a command has only problems of `status`, in the same words and order, and all that are about its subjects.
func compareListing(command string, shown, listed []view.Finding, subjects ...string) error {
	got := lists.Map(withoutAdvice(listed), describeFinding)
	isOfSubject := func(f view.Finding) bool {
		return slices.Contains(subjects, f.Condition.GetPool()) || slices.Contains(subjects, f.Condition.GetNode())
	}
	var want []string
	for _, f := range shown {
		if text := describeFinding(f); slices.Contains(got, text) || slices.ContainsFunc(f.All(), isOfSubject) {
			want = append(want, text)
		}
	}
	if !slices.Equal(got, want) {
		return fmt.Errorf("(-status +%s):\n%s", command, cmp.Diff(want, got))
	}
	return nil
}

// compareCards checks that the overview has each problem whole on one card, and the worst first. Problems of one kind may share a card.
func (d *displays) compareCards(shown []view.Finding) error {
	cards, err := d.browser.Cards("/")
	if err != nil {
		return err
	}
	for i, worst := range shown {
		at := slices.IndexFunc(cards, func(card string) bool { return isOnCard(worst, card) })
		if at < 0 || at > i {
			return fmt.Errorf("problem %d of `status` is %q, and the web UI has %q", i+1, describeFinding(worst), cards)
		}
	}
	return nil
}

func isOnCard(worst view.Finding, card string) bool {
	words := func(text string) string {
		return strings.ToLower(strings.Join(strings.Fields(strings.ReplaceAll(text, "`", "")), " "))
	}
	return !slices.ContainsFunc(worst.All(), func(f view.Finding) bool {
		return !strings.Contains(words(card), words(strings.TrimPrefix(f.Message, "pool "+view.ID(f.About)+": ")))
	})
}

// withoutAdvice omits the notes that are not problems, such as warnings about a pool's file.
func withoutAdvice(all []view.Finding) []view.Finding {
	return slices.DeleteFunc(all, func(f view.Finding) bool { return f.Problem == nil && f.Tone == view.Quiet })
}

func describeFinding(worst view.Finding) string {
	return view.Each(worst.All(), func(f view.Finding) string { return fmt.Sprintln(f.Tone, f.About, f.Message, f.Fix, f.Log) })
}
