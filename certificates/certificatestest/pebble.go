// Package certificatestest runs an authority for tests: pebble, which speaks ACME as Let's Encrypt does, and the DNS server that tells it
// where names lead. Both are on loopback. Like Let's Encrypt, it rejects contacts at example.com.
package certificatestest

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/testutil/freeport"
	"github.com/doproxy/doproxy/internal/testutil/need"
)

// Options are how an authority is to behave.
type Options struct {
	// Host is a loopback address of the caller's own, at which the directory has port 14000 and the DNS server 8053. Without it, they have
	// free ports of 127.0.0.1.
	Host string
	// HTTPPort is the port at which it asks for the answers to challenges.
	HTTPPort int
	// Validity is how long certificates live; zero is 90 days.
	Validity time.Duration
	// Blocked are domains for which it issues nothing.
	Blocked []string
	// EABKeys are HMAC keys in base64url, by key ID. If there are any, it requires external account binding.
	EABKeys map[string]string
	// Environment has variables such as PEBBLE_WFE_NONCEREJECT=20. It does not sleep before a validation unless they say so.
	Environment []string
}

// Pebble is a running authority.
type Pebble struct {
	Directory string
	CA        string // of the directory's server, as PEM
	DNS       string // address of the server that it asks

	t          testing.TB
	manage     string // address of that server's management
	management string // of pebble
	log        buffer
	front      front
}

// Start runs an authority until the test ends. It skips the test if the programs are not built.
func Start(t testing.TB, o Options) *Pebble {
	t.Helper()
	programs := []string{need.Built(t, "pebble"), need.Built(t, "pebble-challtestsrv")}
	ports := []string{freeport.Address(t), freeport.Address(t), freeport.Address(t), freeport.Address(t)}
	if o.Host != "" {
		ports[0] = net.JoinHostPort(o.Host, "14000")
		ports[2] = net.JoinHostPort(o.Host, "8053")
	}
	p := &Pebble{
		t: t, Directory: "https://" + ports[0] + "/dir", management: ports[1], DNS: ports[2], manage: "http://" + ports[3],
	}
	t.Cleanup(func() {
		if t.Failed() {
			all := p.Log()
			t.Logf("the end of the authority's log:\n%s", all[max(0, len(all)-4000):])
		}
	})
	p.run(programs[1], nil, "-dnsserver", p.DNS, "-management", ports[3], "-defaultIPv4", "", "-defaultIPv6", "",
		"-http01", "", "-https01", "", "-tlsalpn01", "", "-doh", "")
	certificate, key := p.newServerCertificate(cmp.Or(o.Host, "127.0.0.1"))
	behind := freeport.Address(t)
	p.serveFront(ports[0], behind, certificate, key)
	life := o.Validity
	if life == 0 {
		life = 90 * 24 * time.Hour
	}
	config := map[string]any{"pebble": map[string]any{
		"listenAddress": behind, "managementListenAddress": p.management, "certificate": certificate, "privateKey": key,
		"httpPort": o.HTTPPort, "tlsPort": 1, "domainBlocklist": o.Blocked, "keyAlgorithm": "ecdsa",
		"externalAccountBindingRequired": len(o.EABKeys) > 0, "externalAccountMACKeys": o.EABKeys,
		"retryAfter": map[string]int{"authz": 1, "order": 1},
		"profiles":   map[string]any{"default": map[string]any{"description": "for tests", "validityPeriod": int(life.Seconds())}},
	}}
	text, err := json.Marshal(config)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "pebble.json")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	p.run(programs[0], append([]string{"PEBBLE_VA_NOSLEEP=1", "PEBBLE_WFE_NONCEREJECT=0", "PEBBLE_AUTHZREUSE=0"}, o.Environment...),
		"-config", file, "-dnsserver", p.DNS)
	p.await("https://" + behind + "/dir")
	return p
}

// run runs a program until the test ends.
func (p *Pebble) run(program string, environment []string, arguments ...string) {
	p.t.Helper()
	command := exec.Command(program, arguments...)
	command.Env = append(os.Environ(), environment...)
	command.Stdout, command.Stderr = &p.log, &p.log
	if err := command.Start(); err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() {
		_ = command.Process.Kill()
		_ = command.Wait()
	})
}

// newServerCertificate writes a certificate for the directory's server at a host, and returns the files of it and its key.
func (p *Pebble) newServerCertificate(host string) (certificate, key string) {
	p.t.Helper()
	secret, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		p.t.Fatal(err)
	}
	c := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1), net.ParseIP(host)}, IsCA: true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, c, c, secret.Public(), secret)
	if err != nil {
		p.t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(secret)
	if err != nil {
		p.t.Fatal(err)
	}
	p.CA = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	certificate, key = filepath.Join(p.t.TempDir(), "server.pem"), filepath.Join(p.t.TempDir(), "server.key")
	for file, content := range map[string][]byte{
		certificate: []byte(p.CA), key: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
	} {
		if err := os.WriteFile(file, content, 0o600); err != nil {
			p.t.Fatal(err)
		}
	}
	return certificate, key
}

func (p *Pebble) client() *http.Client {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(p.CA))
	return &http.Client{
		Timeout:   10 * time.Second,
		Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}},
	}
}

// await waits until both programs answer.
func (p *Pebble) await(directory string) {
	p.t.Helper()
	deadline := time.Now().Add(20 * time.Second)
	for _, at := range []string{p.manage + "/", directory} {
		for {
			_, err := get(p.client(), at)
			if err == nil {
				break
			}
			if time.Now().After(deadline) {
				p.t.Fatalf("%s does not answer: %v\n%s", at, err, p.Log())
			}
			time.Sleep(20 * time.Millisecond)
		}
	}
}

// Roots returns the root that signs the certificates that the authority issues, as PEM.
func (p *Pebble) Roots() string {
	p.t.Helper()
	text, err := get(p.client(), "https://"+p.management+"/roots/0")
	if err != nil {
		p.t.Fatal(err)
	}
	return text
}

// IsRevoked reports whether the CA has revoked a certificate.
func (p *Pebble) IsRevoked(c *x509.Certificate) bool {
	p.t.Helper()
	text, err := get(p.client(), "https://"+p.management+"/cert-status-by-serial/"+c.SerialNumber.Text(16))
	if err != nil {
		p.t.Fatal(err)
	}
	return strings.Contains(text, `"Revoked"`)
}

func get(client *http.Client, at string) (string, error) {
	r, err := http.NewRequestWithContext(context.Background(), http.MethodGet, at, nil)
	if err != nil {
		return "", err
	}
	answer, err := client.Do(r)
	if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	return string(body), err
}

// SetAddresses has a name lead to addresses.
func (p *Pebble) SetAddresses(name string, addresses ...string) {
	p.t.Helper()
	_ = p.tell("clear-a", map[string]any{"host": name})
	if len(addresses) > 0 {
		if err := p.tell("add-a", map[string]any{"host": name, "addresses": addresses}); err != nil {
			p.t.Fatal(err)
		}
	}
}

// SetText gives a name a TXT record; an empty text takes it away.
func (p *Pebble) SetText(name, text string) error {
	if text == "" {
		return p.tell("clear-txt", map[string]any{"host": name + "."})
	}
	return p.tell("set-txt", map[string]any{"host": name + ".", "value": text})
}

func (p *Pebble) tell(what string, about map[string]any) error {
	text, err := json.Marshal(about)
	if err != nil {
		return err
	}
	r, err := http.NewRequestWithContext(context.Background(), http.MethodPost, p.manage+"/"+what, bytes.NewReader(text))
	if err != nil {
		return err
	}
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", what, answer.Status)
	}
	return nil
}

// Log returns what the programs have written.
func (p *Pebble) Log() string { return p.log.String() }

// Count returns how often a text is in the log.
func (p *Pebble) Count(text string) int { return strings.Count(p.Log(), text) }

// buffer collects what programs write.
type buffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}
