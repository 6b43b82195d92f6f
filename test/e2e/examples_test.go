package e2e

import (
	"archive/tar"
	"bytes"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim/machine"
)

// example runs a folder of examples/ on whole machines.
type example struct {
	*containerSite
	name string
}

func newExample(t *testing.T, name string) *example {
	t.Helper()
	program(t, "examples/servers")
	e := &example{newContainerSite(t), name}
	e.client.Timeout = time.Minute
	e.write("registry.token", registryPassword)
	return e
}

func (e *example) check(err error) {
	e.t.Helper()
	if err != nil {
		e.t.Fatal(err)
	}
}

func (e *example) read(path string) []byte {
	e.t.Helper()
	data, err := os.ReadFile(path)
	e.check(err)
	return data
}

// poolFile writes the example's file with the test's addresses, and further pairs of old and new text.
func (e *example) poolFile(replacements ...string) string {
	e.t.Helper()
	return e.write("pools.yml", simulatorAddress+strings.NewReplacer(append(replacements, "registry.example.com", e.registry.address,
		"  https:\n", fmt.Sprintf("  https:\n    directory: %q\n    directory_ca: %q\n", e.ca.directory, e.ca.serverPEM),
	)...).Replace(string(e.read("../../examples/"+e.name+"/pools.yml"))))
}

// pushVersion pushes the built image with a VERSION and other files. An empty text removes the files that begin with its name. It stays one
// layer, because the machines copy each in full.
func (e *example) pushVersion(tag string, files map[string]string) string {
	e.t.Helper()
	dir := program(e.t, "examples/"+e.name)
	blob := func(digest string) []byte { return e.read(filepath.Join(dir, strings.TrimPrefix(digest, "sha256:"))) }
	var manifest struct {
		Config struct{ Digest string }
		Layers [1]struct{ Digest string }
	}
	var image struct{ Config map[string]any }
	e.check(json.Unmarshal(e.read(dir+"/manifest.json"), &manifest))
	e.check(json.Unmarshal(blob(manifest.Config.Digest), &image))
	env := image.Config["Env"].([]any)
	for i, variable := range env {
		env[i] = strings.Replace(variable.(string), "VERSION=dev", "VERSION="+tag, 1)
	}

	return e.registry.pushImage(tag, e.registry.upload(layerType, e.withFiles(blob(manifest.Layers[0].Digest), files)), image.Config)
}

// withFiles returns a layer with the files of pushVersion.
func (e *example) withFiles(layer []byte, files map[string]string) []byte {
	var changed bytes.Buffer
	in, out := tar.NewReader(bytes.NewReader(layer)), tar.NewWriter(&changed)
	names := slices.Collect(maps.Keys(files))
	for header, err := in.Next(); !errors.Is(err, io.EOF); header, err = in.Next() {
		e.check(err)
		if !slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(header.Name, name) }) {
			e.check(out.WriteHeader(header))
			_, err = io.CopyN(out, in, header.Size)
			e.check(err)
		}
	}
	for name, text := range files {
		if text != "" {
			e.check(out.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: int64(len(text))}))
			_, err := io.WriteString(out, text)
			e.check(err)
		}
	}
	e.check(out.Close())
	return changed.Bytes()
}

// server returns the arguments with which unshare runs one of the servers' programs. PostgreSQL and Gitea do not run as root.
func (e *example) server(name string, args ...string) []string {
	e.t.Helper()
	return append([]string{"--map-user=nobody", "env", "HOME=" + e.home, "USER=nobody", program(e.t, "examples/servers/bin/"+name)}, args...)
}

// serve runs a server on the machines' network, and waits for its port.
func (e *example) serve(port, name string, args ...string) {
	e.t.Helper()
	cmd := e.hub.Command(e.t.Context(), "unshare", e.server(name, args...)...)
	cmd.Stderr, cmd.WaitDelay = e.t.Output(), 5*time.Second
	e.check(cmd.Start())
	e.t.Cleanup(func() { _ = cmd.Wait() })
	eventually(e.t, name+" listens", func() error {
		conn, err := e.hub.Dial(e.t.Context(), "tcp", machine.HubAddress.String()+":"+port)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// visit sends POSTs to a path over kept connections, at this rate each with HTTP/1.1 and HTTP/2.
func (e *example) visit(path string, rate int) *load {
	var clients []node
	for _, protocol := range []string{"http/1.1", "h2"} {
		base := e.client.Transport.(*http.Transport)
		clients = append(clients, node{Name: protocol, HTTP: "https://" + site + path, transport: &http.Transport{
			DialContext: base.DialContext, ForceAttemptHTTP2: protocol == "h2", IdleConnTimeout: idleTimeout,
			TLSClientConfig: &tls.Config{RootCAs: base.TLSClientConfig.RootCAs, MinVersion: tls.VersionTLS12},
		}})
	}
	l := startLoadFor(e.t, time.Hour, clients, rate)
	e.t.Cleanup(l.end)
	return l
}

// get returns the body at a path, which must respond with 200.
func (e *example) get(path string) string {
	e.t.Helper()
	response, err := e.client.Get("https://" + site + path)
	e.check(err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		e.t.Fatalf("GET %s: %s, %v", path, response.Status, err)
	}
	return string(body)
}

// launch returns the command's output once the site has a certificate.
func (e *example) launch(args ...string) string {
	e.t.Helper()
	out, _, err := e.until("", 0, append([]string{"launch", "--yes", "--nodes", "1", "--timeout", "20m"}, args...)...)
	e.check(err)
	eventually(e.t, "the site has a certificate", func() error {
		response, err := e.client.Get("https://" + site)
		if err != nil {
			return err
		}
		return response.Body.Close()
	})
	return out
}

func (e *example) wantIn(got, want string) {
	e.t.Helper()
	if !strings.Contains(got, want) {
		e.t.Errorf("%q is missing from %q", want, got)
	}
}

// TestExampleNextJS launches, deploys and rolls back under load. The server binds to $HOSTNAME, and closes idle connections after 5 s.
//
//test:tier release
//test:part examples
func TestExampleNextJS(t *testing.T) {
	e := newExample(t, "nextjs")
	e.pushVersion("v1", nil)
	e.launch(e.poolFile())
	script := regexp.MustCompile(`/_next/static/[^"]+\.js`).FindString(e.get("/"))
	if script == "" || e.get(script) == "" {
		t.Errorf("the page's script %q is empty", script)
	}
	visitors := e.visit("/api/echo", 5)
	e.must("deploy", "web", e.pushVersion("v2", nil))
	e.wantIn(e.get("/"), "<h1>shop v2</h1>")
	e.must("rollout", "undo", "web")
	e.wantIn(e.get("/"), "<h1>shop v1</h1>")
	visitors.more(40)
}
