package server_test

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/cryptotest"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/doproxy/doproxy/api"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// TestJSONAndGRPCStoreTheSame sends each example of each changing method to two equal clusters, once over each protocol.
func TestJSONAndGRPCStoreTheSame(t *testing.T) {
	shopCertificate() // it must not draw from the seeded generator
	overGRPC := func(s *shop, method string, request proto.Message) error {
		_, err := s.send(s.nodes[0], method, request)
		return err
	}
	methods(func(m protoreflect.MethodDescriptor) {
		name := string(m.Name())
		if isChanging(m) && len(examples[name]) == 0 {
			t.Errorf("%s has no example request: add one to examples", name)
		}
		for _, e := range examples[name] {
			t.Run(name, func(t *testing.T) {
				if diff := cmp.Diff(storedBy(t, name, e, overGRPC), storedBy(t, name, e, (*shop).sendJSON)); diff != "" {
					t.Errorf("records (-gRPC +JSON):\n%s", diff)
				}
			})
		}
	})
}

// storedBy returns the records after an example, and the calls that the store's administration got.
func storedBy(t *testing.T, method string, e example, send func(*shop, string, proto.Message) error) []string {
	cryptotest.SetGlobalRandom(t, 1) // so that keys, tokens and IDs can be compared
	s := newShop(t)
	if err := send(s, method, e.prepare(s, method)); status.Code(err) != e.code {
		t.Fatalf("got the error %v, want %v", err, e.code)
	}

	var all []string
	for key, value := range s.contents() {
		all = append(all, normalize(key+" "+value))
	}
	slices.Sort(all)
	return slices.Concat(all, s.admin.calls, []string{s.migrator.asked})
}

var (
	recentTime = regexp.MustCompile(`2\d{3}-\d\d-\d\dT[\d:.]+(Z|[+-][\d:]+)`)
	// varying matches ULIDs, certificates, and hashes, which depend on certificates and ciphertexts.
	varying    = regexp.MustCompile(`\b0[0-9A-Z]{25}\b|"(-----BEGIN CERT|MII)[^"]*|\b[0-9a-f]{12,}\b`)
	ciphertext = regexp.MustCompile(`doproxy-encrypted:[^"]*`)
)

// normalize replaces what differs between two runs. Times become their distance from now, and encrypted secrets their length.
func normalize(record string) string {
	record = ciphertext.ReplaceAllStringFunc(record, func(text string) string { return strconv.Itoa(len(text)) })
	return recentTime.ReplaceAllStringFunc(varying.ReplaceAllString(record, "*"), func(text string) string {
		return time.Until(must(time.Parse(time.RFC3339, text))).Round(time.Hour).String()
	})
}

func TestPatchOfSecrets(t *testing.T) {
	const (
		one      = `{"template": {"container": {"secrets": {"API_KEY": "x"}}}}`
		replaces = "?updateMask=template.container.secrets"
		warning  = "deletes the secrets DATABASE_URL, SIGNING_KEY"
	)
	for _, tc := range []struct{ query, body, response, want string }{
		{"", one, "", "API_KEY DATABASE_URL SIGNING_KEY"},
		{"?updateMask=", one, "", "API_KEY DATABASE_URL SIGNING_KEY"},
		{"", `{"template": {"container": {"secrets": {}}}}`, "", "DATABASE_URL SIGNING_KEY"},
		{"", `{"template": {"container": {"secrets": null}}}`, "", "DATABASE_URL SIGNING_KEY"},
		{replaces, one, warning, "API_KEY"},
		{replaces + "&validateOnly=true", one, warning, "DATABASE_URL SIGNING_KEY"},
		{"", `{"template": {"container": null}}`, warning, ""},
	} {
		s := newShop(t)
		s.web.want(200, tc.response, "PATCH /v1/pools/web"+tc.query, tc.body)
		stored := api.SpecToProto(s.pool("web").PoolSpec).GetTemplate().GetContainer().GetSecrets()
		if got := strings.Join(slices.Sorted(maps.Keys(stored)), " "); got != tc.want {
			t.Errorf("%s %s leaves the secrets %q, want %q", tc.query, tc.body, got, tc.want)
		}
	}
}

// TestPatchOfZeros: JSON can send the zero values for which gRPC needs a mask.
func TestPatchOfZeros(t *testing.T) {
	s := newShop(t)
	want := s.pool("web").PoolSpec
	want.Min = 0
	want.Max = 9
	want.Backend.RequestHeaders = nil
	s.web.want(200, "", "PATCH /v1/pools/web?pool.max=9&requestId=a", `{"min": 0, "backend": {"request_headers": {}}}`)
	if got := api.SpecToProto(s.pool("web").PoolSpec); !proto.Equal(got, api.SpecToProto(want)) {
		t.Errorf("got %v, want %v", got, api.SpecToProto(want))
	}
	s.web.want(400, api.ReasonRequestIDReused, "PATCH /v1/pools/web?pool.max=9&requestId=a", `{"backend": {"hosts": []}}`)

	s.addMixedPool()
	s.web.want(200, "", "PATCH /v1/pools/mixed", `{"template": {"variants": [{"name": "small"}, {"name": "large", "size": ""}]}}`)
	variants := s.pool("mixed").Template.Resolve()
	if diff := cmp.Diff([]string{"s-1vcpu-2gb", "s-1vcpu-1gb"}, []string{variants[0].Size, variants[1].Size}); diff != "" {
		t.Errorf("sizes (-want +got):\n%s", diff)
	}
}

func TestReasonIsATrailer(t *testing.T) {
	_, r := newRemote(t)
	var unary, denied metadata.MD
	_, _ = r.pools.GetPool(t.Context(), &pb.GetPoolRequest{Name: "pools/none"}, grpc.Trailer(&unary))
	_, _ = pb.NewPoolServiceClient(r.tcp).ScalePool(r.as(t, "ann", pb.Role_ROLE_VIEWER), desired(1), grpc.Trailer(&denied))
	stream := must(r.drops.CreateDroplets(t.Context(), &pb.CreateDropletsRequest{}))
	_, _ = stream.Recv()

	got := metadata.Join(unary, denied, stream.Trailer()).Get("doproxy-reason")
	if diff := cmp.Diff([]string{api.ReasonPoolNotFound, api.ReasonRoleMissing, api.ReasonInvalid}, got); diff != "" {
		t.Errorf("reasons (-want +got):\n%s", diff)
	}
}
