package web

import (
	"testing"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func TestMarkersTellRollbacksFromDeploys(t *testing.T) {
	for _, c := range []struct{ trigger, image, kind, text string }{
		{"apply", "shop:v2@sha256:0123", "deploy", "deploy of shop:v2 (generation 4)"},
		{"apply", "", "deploy", "deploy of generation 4"},
		{"restart", "shop:v2", "deploy", "restart of shop:v2 (generation 4)"},
		{"undo", "shop:v1", "rollback", "rollback to shop:v1 (generation 4)"},
		{"revert", "shop:v1", "rollback", "automatic rollback to shop:v1 (generation 4)"},
	} {
		marker := &pb.TrafficMarker{Kind: pb.TrafficMarker_KIND_DEPLOY, Previous: 3, Current: 4, Trigger: c.trigger, Image: c.image}
		if kind, text := describeMarker(marker); kind != c.kind || text != c.text {
			t.Errorf("%s of %q: got %s %q, want %s %q", c.trigger, c.image, kind, text, c.kind, c.text)
		}
	}
}
