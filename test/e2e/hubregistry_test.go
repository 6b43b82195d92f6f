package e2e

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/doproxy/doproxy/cloud/dosim/machine"
	"github.com/doproxy/doproxy/cloud/dosim/machine/machinetest"
)

const (
	registryUser     = "ci"
	registryPassword = "pull-only: $ecret"
	layerType        = "application/vnd.oci.image.layer.v1.tar"
)

// hubRegistry is Debian's docker-registry on the machines' network, with HTTPS and a password.
type hubRegistry struct {
	t           *testing.T
	address     string
	certificate string // a file
	client      *http.Client
	layer       map[string]any // has testdata/containerapp
}

// startHubRegistry starts a registry. Machines that are created later trust it.
func startHubRegistry(t *testing.T, hub *machinetest.Hub) *hubRegistry {
	t.Helper()
	dir, host := t.TempDir(), machine.HubAddress.String()
	r := &hubRegistry{t: t, address: host + ":5000", certificate: filepath.Join(dir, "server.pem")}
	hub.Run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=registry",
		"-addext", "subjectAltName=IP:"+host, "-out", r.certificate, "-keyout", dir+"/server.key")
	hash, err := bcrypt.GenerateFromPassword([]byte(registryPassword), bcrypt.MinCost)
	r.check(err)
	r.check(os.WriteFile(dir+"/htpasswd", fmt.Appendf(nil, "%s:%s\n", registryUser, hash), 0o600))
	r.check(os.WriteFile(dir+"/config.yml", fmt.Appendf(nil, `version: 0.1
storage: {filesystem: {rootdirectory: %[1]s/data}}
auth: {htpasswd: {realm: test, path: %[1]s/htpasswd}}
http: {addr: %[2]q, tls: {certificate: %[1]s/server.pem, key: %[1]s/server.key}}
`, dir, r.address), 0o600))
	server := hub.Command(t.Context(), program(t, "docker-registry"), "serve", dir+"/config.yml")
	r.check(server.Start())
	t.Cleanup(func() { _ = server.Wait() })

	certificate, err := os.ReadFile(r.certificate)
	r.check(err)
	hub.AddFile("/etc/ssl/certs/registry.pem", string(certificate))
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certificate)
	r.client = &http.Client{Timeout: time.Minute, Transport: &http.Transport{
		DialContext: hub.Dial, DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12},
	}}

	hostRun(t, "cp", program(t, "containerapp"), dir+"/app")
	layer, err := exec.CommandContext(t.Context(), "tar", "-cC", dir, "--mode=755", "app").Output()
	r.check(err)
	eventually(t, "the registry responds", func() error {
		_, err := r.send(http.MethodGet, "https://"+r.address+"/v2/", "", nil)
		return err
	})
	r.layer = r.upload(layerType, layer)
	return r
}

// push adds an image, and returns its name. Its application listens on port 80 without being root.
func (r *hubRegistry) push(tag string, env ...string) string {
	r.t.Helper()
	return r.pushImage(tag, r.layer, map[string]any{
		"Cmd": []string{"/app", "serve"}, "User": "1000", "Env": append(env, "VERSION="+tag), "ExposedPorts": map[string]struct{}{"80/tcp": {}},
		"StopSignal": "SIGQUIT",
	})
}

// pushImage adds an image with one uploaded layer, and returns its name.
func (r *hubRegistry) pushImage(tag string, layer, settings map[string]any) string {
	r.t.Helper()
	const manifestType = "application/vnd.oci.image.manifest.v1+json"
	config, err := json.Marshal(map[string]any{
		"os": "linux", "architecture": "amd64", "rootfs": map[string]any{"type": "layers", "diff_ids": []any{layer["digest"]}},
		"config": settings,
	})
	r.check(err)
	manifest, err := json.Marshal(map[string]any{
		"schemaVersion": 2, "mediaType": manifestType, "config": r.upload("application/vnd.oci.image.config.v1+json", config), "layers": []any{layer},
	})
	r.check(err)
	_, err = r.send(http.MethodPut, "https://"+r.address+"/v2/shop/manifests/"+tag, manifestType, manifest)
	r.check(err)
	return r.address + "/shop:" + tag
}

// upload stores a blob, and returns its descriptor.
func (r *hubRegistry) upload(mediaType string, blob []byte) map[string]any {
	r.t.Helper()
	digest := fmt.Sprintf("sha256:%x", sha256.Sum256(blob))
	location, err := r.send(http.MethodPost, "https://"+r.address+"/v2/shop/blobs/uploads/", "", nil)
	r.check(err)
	_, err = r.send(http.MethodPut, location+"&digest="+digest, "application/octet-stream", blob)
	r.check(err)
	return map[string]any{"mediaType": mediaType, "digest": digest, "size": len(blob)}
}

func (r *hubRegistry) send(method, url, contentType string, body []byte) (location string, err error) {
	request, err := http.NewRequestWithContext(r.t.Context(), method, url, bytes.NewReader(body))
	if err != nil {
		return "", err
	}
	request.SetBasicAuth(registryUser, registryPassword)
	request.Header.Set("Content-Type", contentType)
	response, err := r.client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	if text, _ := io.ReadAll(response.Body); response.StatusCode >= http.StatusBadRequest {
		return "", fmt.Errorf("%s %s: %s: %s", method, url, response.Status, text)
	}
	return response.Header.Get("Location"), nil
}

func (r *hubRegistry) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}
