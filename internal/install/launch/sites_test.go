package launch

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/cloud/dosim"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func TestLaunchEndsWithURLAndDNSRecord(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	w.shell.pools = []*pb.Pool{{Name: "pools/jobs", Worker: true},
		{Name: "pools/web", Backend: &pb.Backend{Hosts: []string{"www.example.com"}, RedirectHosts: []string{"example.com"}}}}
	w.shell.settings = &pb.Settings{Ingress: &pb.Ingress{Https: &pb.Https{}}, Defaults: &pb.Defaults{SshKeys: []string{"4711"}}}

	out, _ := w.must(w.file(""), "--region", "nyc3", "--yes")
	const want = `
  https://www.example.com/

Create these DNS records, unless they exist. HTTPS works once they resolve.
  www.example.com  A  203.0.113.10
  example.com      A  203.0.113.10
`
	if got := withoutChance(out); !strings.Contains(got, want) {
		t.Errorf("got:\n%s\nwant in it:%s", got, want)
	}

	type result struct {
		URL     string
		Sites   []map[string]string
		Records []map[string]string `json:"dns_records"`
	}
	var got result
	out, _ = w.must(w.file(""), "--region", "nyc3", "--yes", "-o", "json")
	if err := json.Unmarshal([]byte(loopbackIP.ReplaceAllString(out, "IP")), &got); err != nil {
		t.Fatal(err)
	}
	wantJSON := result{URL: "http://IP/", Sites: []map[string]string{{"pool": "web", "url": "https://www.example.com/"}},
		Records: []map[string]string{{"name": "www.example.com", "type": "A", "value": "IP"}, {"name": "example.com", "type": "A", "value": "IP"}}}
	if diff := cmp.Diff(wantJSON, got); diff != "" {
		t.Errorf("-o json (-want +got):\n%s", diff)
	}
}
