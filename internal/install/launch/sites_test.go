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

func TestLaunchWarnsOfFailingSites(t *testing.T) {
	const failing, redirect = "500 Internal Server Error", "301 Moved Permanently\r\nLocation: "
	sites := map[string]struct {
		response string
		serving  int32
		want     string
	}{
		"broken":    {failing, 1, "http://broken.test/ responds with status 500"},
		"forced":    {redirect + "https://forced.test/", 1, "http://forced.test/ redirects to HTTPS"},
		"unlisted":  {"400 Bad Request", 1, "http://unlisted.test/ responds with status 400"},
		"denied":    {"403 Forbidden", 1, "http://denied.test/ responds with status 403"},
		"good":      {"200 OK", 1, ""},
		"api":       {"404 Not Found", 1, ""},
		"login":     {redirect + "/login", 1, ""},
		"elsewhere": {redirect + "https://sso.test/", 1, ""},
		"garbled":   {"?", 1, ""},
		"asleep":    {failing, 0, ""},
		"closed":    {failing, 1, ""},
	}
	w := newWorld(t, dosim.Options{})
	w.responses = map[string]string{}
	for name, site := range sites {
		backend := &pb.Backend{Hosts: []string{name + ".test"}}
		if name == "closed" {
			backend.Maintenance = &pb.Maintenance{}
		}
		w.responses[name+".test"] = site.response
		w.shell.pools = append(w.shell.pools, &pb.Pool{Name: "pools/" + name, Desired: &site.serving, Serving: site.serving, Backend: backend})
	}

	out, errs := w.must(w.file(""), "--region", "nyc3", "--nodes", "1", "--yes")
	if want := "Not every site works"; !strings.Contains(out, want) {
		t.Errorf("got:\n%s\nwant %q", out, want)
	}
	for name, site := range sites {
		if strings.Contains(errs, "warning: pool "+name+": "+site.want) != (site.want != "") {
			t.Errorf("got:\n%s\nwant for %s the warning %q", errs, name, site.want)
		}
	}
}
