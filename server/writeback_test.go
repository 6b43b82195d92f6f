package server_test

import (
	"encoding/json"
	"io"
	"maps"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/secret"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// secretURLs are webhook URLs in which every hunter2 is a secret.
var secretURLs = []string{
	"https://chat.test/hooks/hunter2", "https://chat.test?token=hunter2", "https://chat.test/hunter2?hunter2#hunter2",
	"https://ops:hunter2@chat.test:8443/hunter2", "https://ops:hunter2@chat.test", "https://chat.test/",
	"https://hooks.slack.com/services/T0/B0/hunter2", "https://discord.com/api/webhooks/1/hunter2?thread_id=hunter2",
}

func secretSettings() *pb.Settings {
	s := &pb.Settings{
		Ingress:       &pb.Ingress{PinnedIps: []string{"203.0.113.9"}, Https: &pb.Https{}},
		Defaults:      &pb.Defaults{SshKeys: []string{"4711"}},
		Notifications: &pb.Notifications{},
	}
	for i, url := range secretURLs {
		s.Notifications.Webhooks = append(s.Notifications.Webhooks,
			&pb.Webhook{Name: "hook-" + string(rune('a'+i)), Url: url, Secret: "whsec_" + strings.Repeat("hunter2A", 5)})
	}
	return s
}

// resourcesIn returns the pools and settings anywhere in a response.
func resourcesIn(m proto.Message) (all []proto.Message) {
	_ = protorange.Range(m.ProtoReflect(), func(v protopath.Values) error { // the callback never fails
		if part, ok := v.Index(-1).Value.Interface().(protoreflect.Message); ok {
			if name := part.Descriptor().Name(); name == "Pool" || name == "Settings" {
				all = append(all, part.Interface())
			}
		}
		return nil
	})
	return all
}

// TestWriteBack: a resource from any response shows no secret, and changes nothing when it is written back in any way.
func TestWriteBack(t *testing.T) {
	c, r := newRemote(t)
	ctx, n, admin := t.Context(), r.node, r.web(t, "admin", pb.Role_ROLE_ADMIN)
	pool := secretPool()
	pool.Desired = new(int32(2))
	pool.Backend = &pb.Backend{
		Variables: map[string]string{"db_password": "hunter2"}, RequestHeaders: map[string]string{"Authorization": "Bearer hunter2"},
	}
	pool.Autoscaling = &pb.Autoscaling{Mode: pb.AutoscalingMode_AUTOSCALING_MODE_ADVISE, Metrics: []*pb.ScalingMetric{
		{Type: "prometheus", Target: 1, Url: "https://ops:hunter2@prometheus.test", Query: "up"},
	}}
	applied := must(n.applyAll(t, &pb.ApplyRequest{Object: &pb.ApplyRequest_Pool{Pool: pool}},
		&pb.ApplyRequest{Object: &pb.ApplyRequest_Settings{Settings: secretSettings()}}))
	responses := []proto.Message{
		applied[0], applied[1],
		must(n.pools.GetPool(ctx, &pb.GetPoolRequest{Name: pool.Name})),
		must(n.pools.ListPools(ctx, &pb.ListPoolsRequest{})),
		must(n.cluster.GetStatus(ctx, &pb.GetStatusRequest{})),
		must(n.cluster.GetSettings(ctx, &pb.GetSettingsRequest{})),
		must(n.pools.UpdatePool(ctx, &pb.UpdatePoolRequest{Pool: &pb.Pool{Name: pool.Name}, ValidateOnly: true})),
		must(n.pools.ScalePool(ctx, &pb.ScalePoolRequest{Name: pool.Name, Target: &pb.ScalePoolRequest_Desired{Desired: 2}})),
	}
	for export := must(n.cluster.Export(ctx, &pb.ExportRequest{})); ; {
		m, err := export.Recv()
		if err != nil {
			break
		}
		responses = append(responses, m)
	}
	stored := func() map[string]string {
		all := c.contents()
		maps.DeleteFunc(all, func(key, _ string) bool {
			kind, _ := inventory.ParseKey(key)
			return kind == nil || !kind.IsBackedUp && kind != inventory.RolloutKind
		})
		return all
	}
	before, all := stored(), &fieldmaskpb.FieldMask{Paths: []string{"*"}}
	for _, response := range responses {
		from := response.ProtoReflect().Descriptor().Name()
		if text := protojson.Format(response); strings.Contains(text, "hunter") || len(resourcesIn(response)) == 0 {
			t.Errorf("%s has a secret, or no resource:\n%s", from, text)
		}
		for _, resource := range resourcesIn(response) {
			body := string(must(protojson.MarshalOptions{EmitDefaultValues: true}.Marshal(resource)))
			switch m := resource.(type) {
			case *pb.Pool:
				admin.want(200, "", "PATCH /v1/"+m.Name, body)
				must(n.pools.UpdatePool(ctx, &pb.UpdatePoolRequest{Pool: m}))
				must(n.pools.UpdatePool(ctx, &pb.UpdatePoolRequest{Pool: m, UpdateMask: all}))
				must(n.applyAll(t, &pb.ApplyRequest{Object: &pb.ApplyRequest_Pool{Pool: m}}))
			case *pb.Settings:
				admin.want(200, "", "PATCH /v1/settings", body)
				must(n.cluster.UpdateSettings(ctx, &pb.UpdateSettingsRequest{Settings: m}))
				must(n.cluster.UpdateSettings(ctx, &pb.UpdateSettingsRequest{Settings: m, UpdateMask: all}))
				must(n.applyAll(t, &pb.ApplyRequest{Object: &pb.ApplyRequest_Settings{Settings: m}}))
			}
			if after := stored(); !maps.Equal(after, before) {
				t.Fatalf("writing back from %s changes\n%v\nto\n%v", from, before, after)
			}
		}
	}

	_, body := admin.open("GET /v1/pools", "")
	var list struct{ Pools []map[string]any }
	if err := json.Unmarshal(must(io.ReadAll(body)), &list); err != nil {
		t.Fatal(err)
	}
	list.Pools[0]["max"] = 77
	admin.want(200, "", "PATCH /v1/pools/web", string(must(json.Marshal(list.Pools[0]))))
	if p := c.pool("web"); p.Max != 77 || p.Template.UserData != pool.Template.UserData || p.Template.Variants[0].UserData == "" {
		t.Errorf("after a change of max the pool is %+v", p)
	}
}

// TestWebhookURLs: older backups, which hashed only parts of a URL, still restore, and errors do not repeat a URL's secrets.
func TestWebhookURLs(t *testing.T) {
	c := newCluster(t, 1)
	ctx, n := t.Context(), c.nodes[0]
	etag := must(n.cluster.UpdateSettings(ctx, &pb.UpdateSettingsRequest{Settings: secretSettings()})).GetEtag()
	older := secretSettings()
	for _, w := range older.Notifications.Webhooks {
		w.Url = secret.Replace(w.Url, n.mirror.State().Meta.HashSecret)
	}
	if after := must(n.cluster.UpdateSettings(ctx, &pb.UpdateSettingsRequest{Settings: older})); after.GetEtag() != etag {
		t.Errorf("an older backup changes the settings to %v", after)
	}
	unknown := "sha256:" + strings.Repeat("0", 64)
	for _, url := range []string{"https://chat.test/" + unknown, "https://hooks.slack.com/services/" + unknown, "htps://chat.test/hunter2"} {
		older.Notifications.Webhooks[0].Url = url
		_, err := n.cluster.UpdateSettings(ctx, &pb.UpdateSettingsRequest{Settings: older})
		if code, _, _ := problemOf(err); code != codes.InvalidArgument || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v", url, err)
		}
	}
}

// TestPinnedIPs: only a request that names the reserved IPs removes a pinned one, and its response warns.
func TestPinnedIPs(t *testing.T) {
	_, r := newRemote(t)
	admin := r.web(t, "admin", pb.Role_ROLE_ADMIN)
	const patch, pinned = "PATCH /v1/settings", `"203.0.113.9"`
	admin.want(200, pinned, patch, `{"ingress": {"pinnedIps": ["203.0.113.9"]}}`)
	admin.want(200, `"warnings": []`, patch+"?updateMask=ingress", `{"ingress": {"maxHeaderKib": 32}}`)
	admin.want(200, pinned, "GET /v1/settings", "")
	admin.want(200, "failover stops for 203.0.113.9", patch+"?validateOnly=true", `{"ingress": {"reservedIps": []}}`)
	admin.want(200, `"warnings": []`, patch, `{"ingress": {"pinnedIps": []}}`)
	admin.want(200, "failover stops for 203.0.113.9", patch+"?updateMask=ingress", `{"ingress": {}}`)
}
