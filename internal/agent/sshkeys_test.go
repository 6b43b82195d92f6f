package agent_test

import (
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/digitalocean/godo"
	"golang.org/x/crypto/ssh"

	"github.com/doproxy/doproxy/test/agenttest"
)

// TestDefaultSSHKey: a pool without keys gets a warning, or the cluster's key for new droplets only. It still grows when that key is
// deleted at DigitalOcean.
func TestDefaultSSHKey(t *testing.T) {
	var mu sync.Mutex
	var sent []string // the keys of each create
	record := func(_ *agenttest.Cluster, _ *agenttest.Node, r *http.Request) {
		if r.Method != http.MethodPost || r.URL.Path != "/v2/droplets" {
			return
		}
		var create struct {
			Keys []any `json:"ssh_keys"`
		}
		body, err := r.GetBody()
		if err != nil || json.NewDecoder(body).Decode(&create) != nil {
			t.Error("a create cannot be read", err)
		}
		mu.Lock()
		defer mu.Unlock()
		sent = append(sent, fmt.Sprint(create.Keys))
	}
	agenttest.Run(t, agenttest.Options{Nodes: 1, OnCall: record}, func(c *agenttest.Cluster) {
		const warning = "expired root password"
		pool := "name: %s\nmin: 0\ntemplate: {region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64}\nbackend: {hosts: [%[1]s.test]}\n"
		if out := c.Doproxy("apply", "-f", writeFile(t, fmt.Sprintf(pool, "a"))); !strings.Contains(oneLine(out), warning) {
			t.Errorf("no warning:\n%s", out)
		}
		c.Doproxy("scale", "web=1")
		public, err := ssh.NewPublicKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)).Public())
		if err != nil {
			t.Fatal(err)
		}
		key, _, err := c.API.Keys.Create(c.Context(), &godo.KeyCreateRequest{Name: "ops", PublicKey: string(ssh.MarshalAuthorizedKey(public))})
		if err != nil {
			t.Fatal(err)
		}
		file := fmt.Sprintf("defaults: {ssh_keys: [%q]}\n---\n", key.Fingerprint) + fmt.Sprintf(pool, "b")
		if out := c.Doproxy("apply", "-f", writeFile(t, file)); strings.Contains(oneLine(out), warning) {
			t.Errorf("a warning despite the key:\n%s", out)
		}
		c.Doproxy("apply", "-f", writeFile(t, "ingress: {max_header_kib: 32}\n"))
		c.Doproxy("scale", "web=2")
		if _, err := c.API.Keys.DeleteByID(c.Context(), key.ID); err != nil {
			t.Fatal(err)
		}
		c.Doproxy("scale", "web=3")
		mu.Lock()
		defer mu.Unlock()
		with := "[" + key.Fingerprint + "]"
		if want := []string{"[]", with, with, "[]"}; !slices.Equal(sent, want) || !slices.Contains(c.Droplets("web"), "web-0") {
			t.Errorf("creates had the keys %q, want %q; the droplets are %v", sent, want, c.Droplets("web"))
		}
	})
}
