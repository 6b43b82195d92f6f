package server_test

import (
	"maps"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// write commits guarded records and waits until every node knows.
func (c *cluster) write(add func(txn *inventory.Txn)) {
	c.t.Helper()
	var txn inventory.Txn
	add(&txn)
	c.commit(inventory.Txn{Ops: txn.Ops})
}

func someSettings() *pb.Settings {
	return &pb.Settings{
		Limits: &pb.Limits{Droplets: new(int32(50)), CostHourlyMicros: 2_500_000, CreatesHourly: new(int32(20)), LeavePercent: 25},
		Ingress: &pb.Ingress{
			ReservedIps: []string{"203.0.113.7", "2001:db8:0::7"},
			Dns:         []*pb.DnsName{{Domain: "Example.com", Name: "www", Ttl: durationpb.New(30 * time.Second)}, {Domain: "example.com", Name: "@"}},
			FailAfter:   durationpb.New(500 * time.Millisecond),
		},
	}
}

func TestSettings(t *testing.T) {
	ctx := t.Context()
	c := newCluster(t, 2)
	a, b := c.nodes[0].cluster, c.nodes[1].cluster
	empty := must(a.GetSettings(ctx, &pb.GetSettingsRequest{}))
	if empty.Etag == "" || empty.Limits.Droplets != nil {
		t.Errorf("no settings are %v", empty)
	}
	before := c.contents()
	apply := func(req *pb.ApplyRequest) *pb.SettingsChange {
		t.Helper()
		req.Object = &pb.ApplyRequest_Settings{Settings: someSettings()}
		return must(c.nodes[0].applyAll(t, req))[0].GetSettings()
	}
	dry := apply(&pb.ApplyRequest{ValidateOnly: true})
	if !maps.Equal(before, c.contents()) {
		t.Error("validate_only changed the store")
	}
	done := apply(&pb.ApplyRequest{Etag: empty.Etag})
	if !proto.Equal(dry, done) {
		t.Errorf("the dry run reported\n%v, and it was\n%v", dry, done)
	}
	got := map[string]string{}
	for _, ch := range done.Changes {
		got[ch.Field] = ch.Before + " → " + ch.After
	}
	want := map[string]string{
		"limits.droplets": "not set → 50", "limits.cost_hourly_micros": "no limit (default) → $2.50",
		"limits.creates_hourly": "not set → 20", "limits.leave_percent": "no limit (default) → 25",
		"ingress.reserved_ips": "none (default) → 203.0.113.7, 2001:db8::7", "ingress.dns": "none (default) → www.example.com (ttl 30), example.com",
		"ingress.fail_after": "300ms (default) → 500ms",
	}
	if !maps.Equal(got, want) {
		t.Errorf("changes are\n%v, want\n%v", got, want)
	}
	waitEvent(t, c.nodes[0], "settings.changed")

	late := someSettings()
	late.Etag = empty.Etag
	_, err := b.UpdateSettings(ctx, &pb.UpdateSettingsRequest{Settings: late})
	wantProblem(t, err, codes.Aborted, api.ReasonSettingsChanged)
	// What get answers can be applied as it is, and changes nothing.
	s := must(a.GetSettings(ctx, &pb.GetSettingsRequest{}))
	before = c.contents()
	again := must(b.UpdateSettings(ctx, &pb.UpdateSettingsRequest{Settings: s, UpdateMask: everyField}))
	if again.Etag != s.Etag {
		t.Errorf("applying the same again answered %v", again)
	}
	after := c.contents()
	delete(after, keys.Operation(strings.TrimPrefix(again.GetOperation(), "operations/changes."))) // the addresses are not assigned yet
	if !maps.Equal(before, after) {
		t.Error("applying the same again wrote")
	}
	if st := must(a.GetStatus(ctx, &pb.GetStatusRequest{})); !proto.Equal(st.Settings, s) || len(st.ReservedIps) != 2 || st.ReservedIps[0].Name != "reservedIps/203.0.113.7" {
		t.Errorf("status has settings %v and addresses %v", st.Settings, st.ReservedIps)
	}
}

// A newer version's members survive.
func TestSettingsKeepWhatIsUnknown(t *testing.T) {
	c := newCluster(t, 1)
	c.commit(inventory.Txn{Ops: []inventory.Op{{Key: keys.Settings(), Value: []byte(`{"limits":{"droplets":3,"volumes":7}}`)}}})
	must(c.nodes[0].cluster.UpdateSettings(t.Context(), &pb.UpdateSettingsRequest{Settings: &pb.Settings{Limits: &pb.Limits{Droplets: new(int32(4))}}}))
	if got := c.contents()[keys.Settings()]; !strings.Contains(got, `"volumes":7`) || !strings.Contains(got, `"droplets":4`) {
		t.Errorf("the record is %s", got)
	}
}

func TestBadSettings(t *testing.T) {
	c := newCluster(t, 1)
	before := c.contents()
	for name, test := range map[string]struct {
		field  string
		change func(s *pb.Settings)
	}{
		"droplets":          {"limits.droplets", func(s *pb.Settings) { s.Limits.Droplets = new(int32(-1)) }},
		"cost":              {"limits.cost_hourly_micros", func(s *pb.Settings) { s.Limits.CostHourlyMicros = -1 }},
		"creates":           {"limits.creates_hourly", func(s *pb.Settings) { s.Limits.CreatesHourly = new(int32(-1)) }},
		"percent":           {"limits.leave_percent", func(s *pb.Settings) { s.Limits.LeavePercent = 101 }},
		"negative percent":  {"limits.leave_percent", func(s *pb.Settings) { s.Limits.LeavePercent = -1 }},
		"address":           {"ingress.reserved_ips[1]", func(s *pb.Settings) { s.Ingress.ReservedIps[1] = "203.0.113" }},
		"address with zone": {"ingress.reserved_ips[1]", func(s *pb.Settings) { s.Ingress.ReservedIps[1] = "fe80::1%eth0" }},
		"mapped address":    {"ingress.reserved_ips[1]", func(s *pb.Settings) { s.Ingress.ReservedIps[1] = "::ffff:203.0.113.8" }},
		"address twice":     {"ingress.reserved_ips[2]", func(s *pb.Settings) { s.Ingress.ReservedIps = append(s.Ingress.ReservedIps, "2001:DB8::7") }},
		"domain":            {"ingress.dns[0].domain", func(s *pb.Settings) { s.Ingress.Dns[0].Domain = "example" }},
		"domain with a gap": {"ingress.dns[0].domain", func(s *pb.Settings) { s.Ingress.Dns[0].Domain = "example..com" }},
		"no name":           {"ingress.dns[0].name", func(s *pb.Settings) { s.Ingress.Dns[0].Name = "" }},
		"wildcard":          {"ingress.dns[0].name", func(s *pb.Settings) { s.Ingress.Dns[0].Name = "a.*" }},
		"name with slash":   {"ingress.dns[0].name", func(s *pb.Settings) { s.Ingress.Dns[0].Name = "a/b" }},
		"long label":        {"ingress.dns[0].name", func(s *pb.Settings) { s.Ingress.Dns[0].Name = strings.Repeat("a", 64) }},
		"name twice":        {"ingress.dns[1].name", func(s *pb.Settings) { s.Ingress.Dns[1].Domain, s.Ingress.Dns[1].Name = "example.com", "WWW" }},
		"name twice, in another domain": {"ingress.dns[1].name", func(s *pb.Settings) {
			s.Ingress.Dns[1].Domain, s.Ingress.Dns[1].Name = "www.example.com", "@"
		}},
		"ttl":               {"ingress.dns[0].ttl", func(s *pb.Settings) { s.Ingress.Dns[0].Ttl = durationpb.New(29 * time.Second) }},
		"negative duration": {"ingress.hold_down", func(s *pb.Settings) { s.Ingress.HoldDown = durationpb.New(-time.Second) }},
	} {
		t.Run(name, func(t *testing.T) {
			s := someSettings()
			test.change(s)
			if err := api.ValidateSettings(s); err == nil {
				t.Error("ValidateSettings takes it")
			}
			_, err := c.nodes[0].cluster.UpdateSettings(t.Context(), &pb.UpdateSettingsRequest{Settings: s})
			code, reason, fields := problemOf(err)
			if code != codes.InvalidArgument || reason != api.ReasonInvalid || len(fields) != 1 || fields[0] != "settings."+test.field {
				t.Errorf("got %v %q, fields %q: %v", code, reason, fields, err)
			}
		})
	}
	_, err := c.nodes[0].cluster.UpdateSettings(t.Context(), &pb.UpdateSettingsRequest{})
	wantProblem(t, err, codes.InvalidArgument, api.ReasonInvalid)
	if !maps.Equal(before, c.contents()) {
		t.Error("bad settings changed the store")
	}
}
