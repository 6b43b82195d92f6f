package server_test

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/doproxy/doproxy/api"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// withoutOperation lists the changing methods and services that return no operation, by the reason.
var withoutOperation = map[string]string{
	"it is done when it returns": `DeletePool DeleteNode SetDropletProtection AnnounceCommand Reload AcknowledgeTrail Silence TestWebhook
		RestoreSiteCertificates RestoreRecoveryData RotateAcmeAccount RotateCloudToken AccessService StoreService`,
	"it only holds or releases other work": "Pause Resume PauseRollout ConfirmScaleIn UndrainNode CancelOperation",
}

func TestEveryLastingChangeNamesAnOperation(t *testing.T) {
	exempt := strings.Fields(strings.Join(slices.Collect(maps.Values(withoutOperation)), " "))
	methods(func(m protoreflect.MethodDescriptor) {
		name := string(m.Name())
		if isExempt := slices.Contains(exempt, name) || slices.Contains(exempt, string(m.Parent().Name())); isChanging(m) && !isExempt {
			t.Run(name, func(t *testing.T) { checkOperation(t, name) })
		}
	})
}

var changeName = regexp.MustCompile(`operations/changes\.\w+`)

// checkOperation sends a method's first example, and watches its operation on another node.
func checkOperation(t *testing.T, method string) {
	s := newShop(t)
	response := must(s.send(s.nodes[0], method, examples[method][0].prepare(s, method)))
	name := changeName.FindString(response)
	if name == "" {
		t.Fatalf("got %s, want an operation: return one, or list the method in withoutOperation", response)
	}
	m, err := must(pb.NewOperationServiceClient(s.nodes[1].conn).WatchOperation(t.Context(), &pb.WatchOperationRequest{Name: name})).Recv()
	if m.GetTitle() == "" {
		t.Errorf("got %v and the error %v, want progress with a title", m, err)
	}
	wantNoSecretInResults(t, s.contents())
}

func TestChangesOfOtherPoolsAreHidden(t *testing.T) {
	_, r, ctx := twoPools(t)
	for pool, want := range map[string]codes.Code{"pools/web": codes.OK, "pools/shop": codes.NotFound} {
		req := desired(2)
		req.Name = pool
		watch := &pb.WatchOperationRequest{Name: must(r.pools.ScalePool(t.Context(), req)).GetOperation()}
		if _, err := must(pb.NewOperationServiceClient(r.tcp).WatchOperation(ctx, watch)).Recv(); status.Code(err) != want {
			t.Errorf("a change of %s: got %v, want %v", pool, err, want)
		}
	}
}

// These nodes do not run RecordResults, so only the second request can store the result of the first.
func TestNextChangeKeepsTheResultOfTheLast(t *testing.T) {
	c := newCluster(t, 1)
	c.apply(webPool())
	c.serving(2)
	c.lead()
	n := c.nodes[0]
	first := must(n.pools.ScalePool(t.Context(), desired(3))).GetOperation()
	_, _ = watchToEnd(t.Context(), n, "operations/pools.web.size")
	must(n.pools.ScalePool(t.Context(), desired(2)))

	if m, err := watchToEnd(t.Context(), n, first); m.GetOutcome() != api.OutcomeComplete {
		t.Errorf("got the outcome %q and %v, want complete", m.GetOutcome(), err)
	}
}
