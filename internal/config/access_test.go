package config

import (
	"strings"
	"testing"

	"github.com/doproxy/doproxy/inventory"
)

func TestCloudflarePreset(t *testing.T) {
	d, err := ParseDocument("doproxy.yml", []byte("ingress: {trusted_proxies: [cloudflare, 10.0.0.1]}\n"))
	if err != nil {
		t.Fatal(err)
	}
	if got := d.Settings.Ingress.TrustedProxies; len(got) != len(inventory.CloudflareNetworks())+1 {
		t.Errorf("got %v", got)
	}
}

func TestPlainPasswordIsRejectedUnseen(t *testing.T) {
	_, err := ParseDocument("doproxy.yml", []byte(pool("backend: {access: [{basic_auth: {alice: hunter2}}]}")))
	if err == nil || !strings.Contains(err.Error(), ":4: pools[0].backend.access[0].basic_auth") || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("got %v", err)
	}
}
