package api_test

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/api"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func TestEntriesOfTooLongListsAreNotChecked(t *testing.T) {
	const n = 1000
	invalid := slices.Repeat([]string{"not valid!"}, n)
	for field, edit := range map[string]func(*pb.Pool){
		"backend.hosts":     func(p *pb.Pool) { p.Backend.Hosts = invalid },
		"backend.routes":    func(p *pb.Pool) { p.Backend.Routes = slices.Repeat([]*pb.Route{{Host: "not valid!"}}, n) },
		"template.variants": func(p *pb.Pool) { p.Template.Variants = slices.Repeat([]*pb.Variant{{}}, n) },
	} {
		pool := &pb.Pool{
			Name: "pools/web", Max: 1, Backend: &pb.Backend{},
			Template: &pb.Template{Region: "nyc3", Size: "s-1vcpu-1gb", Image: "debian-13-x64"},
		}
		edit(pool)

		var found api.Violations
		found.CheckPool(pool, "")
		var got []string
		for _, v := range found {
			got = append(got, v.Field)
		}
		if diff := cmp.Diff([]string{field}, got[:min(len(got), 3)]); diff != "" {
			t.Errorf("%s has %d violations, which begin (-want +got):\n%s", field, len(got), diff)
		}
	}
}

func TestTooLongListHasOneUnreadableEntry(t *testing.T) {
	var found api.Violations
	found.CheckSettings(&pb.Settings{Ingress: &pb.Ingress{ReservedIps: slices.Repeat([]string{"not valid!"}, 1000)}}, "")
	if len(found) != 1 {
		t.Errorf("got %d violations, want 1", len(found))
	}
}
