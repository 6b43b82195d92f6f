package web_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func TestWorkerPageBeginsWithItsLog(t *testing.T) {
	s := newConsoleSite(t)
	s.addTraffic()
	s.pool.Worker, s.pool.Backend = true, nil
	want := []string{"logs", "container", "releases", "size", "droplets", "events"}
	if diff := cmp.Diff(want, matches(s.get("/pools/web"), `<h2 id="(\w+)"`)); diff != "" {
		t.Errorf("sections (-want +got):\n%s", diff)
	}
}

func TestPoolPageLinksToItsSite(t *testing.T) {
	s := newConsoleSite(t)
	for host, want := range map[string]string{"www.example.com": "http://www.example.com/", "*.example.com": ""} {
		s.pool.Backend = &pb.Backend{Hosts: []string{host}}
		if got := strings.Join(matches(s.get("/pools/web"), `href="(http[^"]*)"`), " "); got != want {
			t.Errorf("%s: got links to %q, want %q", host, got, want)
		}
	}
}
