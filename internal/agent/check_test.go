package agent

import (
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/config"
)

// TestCheckFindsErrors: an address of another machine and a token that DigitalOcean refuses are errors, of a file without a fault.
func TestCheckFindsErrors(t *testing.T) {
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusUnauthorized)
		_, _ = w.Write([]byte(`{"id": "unauthorized", "message": "Unable to authenticate you"}`))
	}))
	defer api.Close()
	cfg, err := config.Parse(t.TempDir()+"/doproxy.yml", []byte("cluster: test\nnode: lb-1\ntoken: dop_v1_0123456789abcdef\ndigitalocean: {url: '"+api.URL+"'}\n"+
		"raft: {address: '192.0.2.9:7477'}\napi: {http: off}\n"), nil)
	if err != nil {
		t.Fatal(err)
	}
	c := checker{cfg: cfg}
	c.addresses(t.Context())
	if c.token(t.Context()) {
		t.Error("the token is taken for good")
	}
	const want = "raft.address: 192.0.2.9:7477 is not an address of this machine; DigitalOcean rejected the token from"
	got := strings.Join(c.Errors, "; ")
	for part := range strings.SplitSeq(want, "; ") {
		if !strings.Contains(got, part) {
			t.Errorf("%q lacks %q", got, part)
		}
	}
}

// The settings that a check runs with are those of the unit that is installed.
func TestServiceSettings(t *testing.T) {
	unit, err := os.ReadFile("../../deploy/doproxy.service")
	if err != nil {
		t.Fatal(err)
	}
	settings := serviceSettings.FindAllString(string(unit)+"\n[Service]\nUser=root\n", -1)
	if hasOwnUser(settings) || !hasOwnUser(settings[:len(settings)-1]) {
		t.Errorf("the user is taken from %q", settings)
	}
	if all := strings.Join(settings, "\n"); !strings.Contains(all, "LoadCredential=token:/etc/doproxy/token\n") || strings.Contains(all, "Directory=") {
		t.Errorf("got %s", all)
	}
}

// Installing the drop-in alone stops HAProxy from starting, so a check neither advises nor approves that.
func TestCheckOfDropInWithoutItsFile(t *testing.T) {
	dir := t.TempDir()
	h := config.HAProxy{Mode: config.Systemd, Binary: "haproxy", MasterSocket: dir + "/master.sock", ConfigFile: dir + "/doproxy.cfg"}

	before := checker{cfg: &config.Config{HAProxy: h}}
	before.haproxy("")
	if got, want := strings.Join(before.Warnings, "; "), "run `doproxy setup`"; !strings.Contains(got, want) {
		t.Errorf("without the drop-in: got the warnings %q, want %q", got, want)
	}
	if len(before.Errors) > 0 {
		t.Errorf("without the drop-in: got the errors %q, want none", before.Errors)
	}

	after := checker{cfg: &config.Config{HAProxy: h}}
	after.haproxy(h.ConfigFile)
	if got, want := strings.Join(after.Errors, "; "), "HAProxy cannot start"; !strings.Contains(got, want) {
		t.Errorf("with the drop-in: got the errors %q, want %q", got, want)
	}
}
