package e2e

import (
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/doproxy/doproxy/certificates/certificatestest"
	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/testutil/testcert"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const (
	// frozenHAProxy stands for the path of HAProxy in a frozen doproxy.yml.
	frozenHAProxy = "HAPROXY_BINARY"
	// frozenValidity is how long frozen certificates last. Pebble's own last 30 years.
	frozenValidity = 29 * 365 * 24 * time.Hour
	// firstFrozenNetwork is the second byte of the first archive's network. Each further archive has the next.
	firstFrozenNetwork = 20
)

// frozenPools is what a cluster gets before it is frozen. Add what a release stores in a new way. Both passwords are "secret".
const frozenPools = `ingress: {trusted_proxies: [192.0.2.99]} # for the logins over plain HTTP
pools:
  - name: web
    desired: 2
    template: {region: nyc3, size: s-1vcpu-1gb, image: ubuntu-24-04-x64, user_data: "#!/bin/sh\necho secret-of-web\n"}
    backend: {port: 8080, health_path: /health, check_interval: 1s}
  - name: app
    desired: 1
    template: {region: nyc3, size: s-1vcpu-1gb, container: {image: "$REGISTRY/app:v1", secrets_file: app.env}}
    rollout: {min_healthy_time: 1s}
    backend:
      port: 8080
      check_interval: 1s
      hosts: [app.test]
      routes:
        - {host: shop.test, path: /api}
        - {host: shop.test, path: /version, exact: true}
        - {host: shop.test, match: {methods: [POST]}}
      access:
        - path: /admin
          basic_auth:
            bcrypt: "$2y$05$O3IhO3z2uLaUXIqjJZLZLueNTxYZ9VtOh1xgEuBRtm99cQBQkoiw."
            sha: "$5$nNX.J5L4L2HbzC1R$RBtRk0pJN3.7RwOVM.cBS3fUEO3DSzEXaK3RROpzdG1"
`

var frozenExchanges = []exchange{
	{http.MethodGet, "http://shop.test/", http.StatusOK, "web"},
	{http.MethodGet, "http://app.test/", http.StatusOK, "app"},
	{http.MethodGet, "http://shop.test/api/orders", http.StatusOK, "app"},
	{http.MethodGet, "http://shop.test/version", http.StatusOK, "app"},
	{http.MethodGet, "http://shop.test/version/2", http.StatusOK, "web"},
	{http.MethodPost, "http://shop.test/", http.StatusOK, "app"},
	{http.MethodGet, "http://app.test/admin", http.StatusUnauthorized, ""},
	{http.MethodGet, "http://bcrypt:secret@app.test/admin", http.StatusOK, "app"},
	{http.MethodGet, "http://sha:secret@app.test/admin", http.StatusOK, "app"},
}

// freeze runs a cluster of a program, stops it, and writes its archive.
func freeze(t *testing.T, doproxy, name string) {
	archive := frozenArchive(name)
	if _, err := os.Stat(archive); err == nil {
		t.Skipf("%s exists, and never changes", archive)
	}
	earlier, _ := filepath.Glob(frozenArchive("*"))
	f := frozen{
		Network: network(fmt.Sprintf("127.%d", firstFrozenNetwork+len(earlier))), Exchanges: frozenExchanges,
		Secrets: map[string]string{"web": "secret-of-web", "app": "secret-of-app"}, Certificates: map[string]string{},
	}

	f.Network.claim(t)
	ca := certificatestest.Start(t, certificatestest.Options{Host: f.Network.host(), HTTPPort: dosim.DefaultDropletPort, Validity: frozenValidity})
	c := newCluster(t)
	args := []string{"--desired", "0", "--name-server", ca.DNS}
	for _, flag := range f.Network.simulatorFlags(c.dir) {
		args = append(args, "--sim-arg="+flag)
	}
	c.launch(doproxy, args...)

	c.file("app.env", "PASSWORD="+f.Secrets["app"]+"\n")
	c.okWith(doproxy, 0, "apply", "-f", c.file("pools.yml", strings.Replace(frozenPools, "$REGISTRY", f.Network.registry(), 1)))
	f.Certificates["acme.doproxy.test"] = c.orderCertificate(ca, "acme.doproxy.test")
	f.Certificates["own.doproxy.test"] = c.addCertificate(doproxy, "own.doproxy.test")
	c.fillLog()
	f.Viewer = strings.TrimSpace(c.okWith(doproxy, 0, "token", "create", "--name", "ci", "--role", "viewer"))
	c.checkServes(f)

	c.okWith(doproxy, 0, "backup", "--secrets", "-f", filepath.Join(c.dir, "backup.yml"))
	f.Dir, f.Manifest, f.Droplets = c.dir, c.manifest, c.dropletIDs()
	c.stop()
	c.pack(f, archive)
}

// orderCertificate has the cluster get a certificate from an ACME server, and returns its serial number.
func (c *cluster) orderCertificate(ca *certificatestest.Pebble, host string) string {
	(&secured{c, ca}).order(host)
	serial, err := servedSerial(c.t, c.Nodes[0], host)
	if err != nil {
		c.t.Fatal(err)
	}
	return serial
}

// addCertificate adds a custom certificate, and returns its serial number.
func (c *cluster) addCertificate(doproxy, host string) string {
	pair := testcert.New(&x509.Certificate{DNSNames: []string{host}, NotBefore: time.Now().AddDate(-1, 0, 0), NotAfter: time.Now().Add(frozenValidity)}, nil)
	c.okWith(doproxy, 0, "https", "add", c.file("own.pem", string(pair.PEM())))
	return pair.Cert.SerialNumber.String()
}

// fillLog writes until every member has a snapshot, as those of a cluster of some age do.
func (c *cluster) fillLog() {
	api := pb.NewClusterServiceClient(c.connect(c.Nodes[0].GRPC))
	lacksSnapshot := func(n node) bool {
		snapshots, _ := filepath.Glob(filepath.Join(c.dir, n.Name, "raft", "snapshots", "*", "meta.json"))
		return len(snapshots) == 0
	}
	for deadline := time.Now().Add(2 * patience); slices.ContainsFunc(c.Nodes, lacksSnapshot); {
		time.Sleep(25 * time.Millisecond) // the API allows 100 calls a second
		_, pauseErr := api.Pause(c.t.Context(), &pb.PauseRequest{})
		_, resumeErr := api.Resume(c.t.Context(), &pb.ResumeRequest{})
		if err := errors.Join(pauseErr, resumeErr); err != nil || time.Now().After(deadline) {
			c.t.Fatalf("a member has no snapshot: %v", err)
		}
	}
}

// pack writes the archive of a stopped cluster. It leaves out HAProxy's files, so that a test passes only on those that its agents write.
func (c *cluster) pack(f frozen, archive string) {
	description, err := json.MarshalIndent(f, "", "  ")
	if err != nil {
		c.t.Fatal(err)
	}
	c.file("frozen.json", string(description))
	args := []string{
		"--create", "--directory", c.dir, "--sort=name", "--exclude=log", "--exclude=*.sock", "--exclude=haproxy.*",
		"frozen.json", "backup.yml", "dosim/state.json",
	}
	binary := regexp.MustCompile(`binary: .*`)
	for i, n := range c.Nodes {
		c.configure(i, func(text string) string { return binary.ReplaceAllString(text, "binary: "+frozenHAProxy) })
		args = append(args, n.Name)
	}

	files, err := exec.Command("tar", args...).Output()
	if err != nil {
		c.t.Fatal(err)
	}
	// The members' logs are nearly the same, and far apart in the archive.
	compressor, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedBestCompression), zstd.WithWindowSize(32<<20))
	if err == nil {
		err = os.WriteFile(archive, compressor.EncodeAll(files, nil), 0o644)
	}
	if err != nil {
		c.t.Fatal(err)
	}
}
