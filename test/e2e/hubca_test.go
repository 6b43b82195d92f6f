package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim/machine"
	"github.com/doproxy/doproxy/cloud/dosim/machine/machinetest"
)

// hubCA is pebble and a DNS server on the network of whole machines, which cannot reach those of certificatestest on loopback.
type hubCA struct {
	t         *testing.T
	hub       *machinetest.Hub
	directory string
	serverPEM string // the certificate of the directory's server
	roots     string // the file with the root of the certificates that it issues
}

// startHubCA starts the CA. Every name resolves to address.
func startHubCA(t *testing.T, hub *machinetest.Hub, address string, validity time.Duration) *hubCA {
	t.Helper()
	dir, host := t.TempDir(), machine.HubAddress.String()
	certificate, key, config := filepath.Join(dir, "server.pem"), filepath.Join(dir, "server.key"), filepath.Join(dir, "pebble.json")
	hub.Run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=pebble",
		"-addext", "subjectAltName=IP:"+host, "-out", certificate, "-keyout", key)
	text, err := json.Marshal(map[string]any{"pebble": map[string]any{
		"listenAddress": host + ":14000", "managementListenAddress": host + ":15000", "certificate": certificate, "privateKey": key,
		"httpPort": 80, "tlsPort": 1, "keyAlgorithm": "ecdsa", "retryAfter": map[string]int{"authz": 1, "order": 1},
		"profiles": map[string]any{"default": map[string]any{"description": "for tests", "validityPeriod": int(validity.Seconds())}},
	}})
	if err == nil {
		err = os.WriteFile(config, text, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	for name, args := range map[string][]string{
		"pebble": {"-config", config, "-dnsserver", host + ":53"},
		"pebble-challtestsrv": {
			"-dnsserver", host + ":53", "-management", host + ":8055", "-defaultIPv4", address, "-defaultIPv6", "",
			"-http01", "", "-https01", "", "-tlsalpn01", "", "-doh", "",
		},
	} {
		cmd := hub.Command(t.Context(), program(t, name), args...)
		cmd.Env, cmd.WaitDelay = append(os.Environ(), "PEBBLE_VA_NOSLEEP=1"), time.Second
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = cmd.Wait() })
	}
	server, err := os.ReadFile(certificate)
	if err != nil {
		t.Fatal(err)
	}
	ca := &hubCA{t: t, hub: hub, directory: "https://" + host + ":14000/dir", serverPEM: string(server), roots: filepath.Join(dir, "roots.pem")}
	eventually(t, "pebble responds", func() error {
		out, err := hub.Command(t.Context(), "curl", "-sSf", "--cacert", certificate, "-o", ca.roots, "https://"+host+":15000/roots/0").CombinedOutput()
		if err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
	return ca
}

// resolveFor gives a machine the CA's DNS server.
func (ca *hubCA) resolveFor(m *machine.Machine) {
	ca.t.Helper()
	out, err := m.Command(ca.t.Context(), "sh", "-c", "echo nameserver "+machine.HubAddress.String()+" >/etc/resolv.conf").CombinedOutput()
	if err != nil {
		ca.t.Fatalf("%v: %s", err, out)
	}
}
