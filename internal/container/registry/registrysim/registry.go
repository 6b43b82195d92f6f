// Package registrysim simulates container registries for tests and the demo. Its images have metadata but no layers.
package registrysim

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strconv"
	"strings"
	"sync"

	"github.com/opencontainers/go-digest"
	oci "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/doproxy/doproxy/inventory"
)

// Image describes a tag.
type Image struct {
	Build        int      // a different number gives a different digest
	Ports        []uint16 // exposed; nil is the port given to New
	Volumes      []string // declared with VOLUME
	Architecture string   // empty is amd64
	Status       int      // an HTTP error to respond with, such as 404
}

// Registry serves every tag of every repository on every host, as a zero Image unless Push has replaced it.
type Registry struct {
	port uint16

	mu        sync.Mutex
	images    map[inventory.ImageReference]Image
	passwords map[string]string // by host
	documents map[digest.Digest]oci.Descriptor
	requests  int

	statuses      map[string]int // by host
	isIPv6Limited bool
}

// New returns a registry whose images expose a port by default.
func New(port uint16) *Registry {
	return &Registry{
		port: port, images: map[inventory.ImageReference]Image{}, passwords: map[string]string{}, documents: map[digest.Digest]oci.Descriptor{},
		statuses: map[string]int{},
	}
}

// Push sets a tag, such as registry.test/shop:v2, and returns its digest.
func (r *Registry) Push(name string, image Image) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	ref, _ := inventory.ParseImage(name)
	r.images[ref] = image
	return r.build(ref).Digest.String()
}

// SetPassword makes a host private. It accepts any username.
func (r *Registry) SetPassword(host, password string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.passwords[host] = password
}

// SetStatus makes a host fail after authentication, as ECR does with 403 for an expired password. Zero resets it.
func (r *Registry) SetStatus(host string, status int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.statuses[host] = status
}

// ExhaustIPv6Limit makes IPv6 clients get 429, as at Docker Hub when others in their /64 have used its limit.
func (r *Registry) ExhaustIPv6Limit() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.isIPv6Limited = true
}

// Requests returns the number of requests so far.
func (r *Registry) Requests() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.requests
}

// RoundTrip implements http.RoundTripper without a network.
func (r *Registry) RoundTrip(req *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	r.ServeHTTP(w, req)
	response := w.Result()
	response.Request = req
	return response, nil
}

// ServeHTTP implements the pull endpoints of the OCI Distribution Specification.
func (r *Registry) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.requests++
	if r.isIPv6Limited && strings.HasPrefix(req.RemoteAddr, "[") {
		w.WriteHeader(http.StatusTooManyRequests)
		return
	}
	if _, password, _ := req.BasicAuth(); r.passwords[req.Host] != "" && password != r.passwords[req.Host] {
		w.Header().Set("WWW-Authenticate", `Basic realm="registry"`)
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	d := r.documents[digest.Digest(path.Base(req.URL.Path))]
	repository, tag, _ := strings.Cut(strings.TrimPrefix(req.URL.Path, "/v2"), "/manifests/")
	ref, isTag := inventory.ParseImage(req.Host + repository + ":" + tag)
	if isTag {
		d = r.build(ref)
	}
	if status := cmp.Or(r.statuses[req.Host], r.images[ref].Status); status != 0 || d.Data == nil {
		w.WriteHeader(cmp.Or(status, http.StatusNotFound))
		return
	}
	w.Header().Set("Content-Type", d.MediaType)
	w.Header().Set("Content-Length", strconv.Itoa(len(d.Data)))
	w.Header().Set("Docker-Content-Digest", d.Digest.String())
	_, _ = w.Write(d.Data)
}

// build stores a tag's configuration, manifest and index, and returns the index with its data.
func (r *Registry) build(ref inventory.ImageReference) oci.Descriptor {
	image := r.images[ref]
	if image.Ports == nil {
		image.Ports = []uint16{r.port}
	}
	config := oci.Image{Author: fmt.Sprint(ref, image.Build), Config: oci.ImageConfig{ExposedPorts: map[string]struct{}{}}}
	config.OS, config.Architecture = "linux", cmp.Or(image.Architecture, "amd64")
	for _, port := range image.Ports {
		config.Config.ExposedPorts[fmt.Sprintf("%d/tcp", port)] = struct{}{}
	}
	config.Config.Volumes = map[string]struct{}{}
	for _, volume := range image.Volumes {
		config.Config.Volumes[volume] = struct{}{}
	}
	manifest := r.store(oci.MediaTypeImageManifest, oci.Manifest{Config: r.store(oci.MediaTypeImageConfig, config)})
	manifest.Platform = &config.Platform
	return r.documents[r.store(oci.MediaTypeImageIndex, oci.Index{Manifests: []oci.Descriptor{manifest}}).Digest]
}

func (r *Registry) store(mediaType string, document any) oci.Descriptor {
	data, err := json.Marshal(document)
	if err != nil {
		panic(err) // OCI's types always marshal
	}
	d := oci.Descriptor{MediaType: mediaType, Digest: digest.FromBytes(data), Size: int64(len(data)), Data: data}
	r.documents[d.Digest] = d
	d.Data = nil
	return d
}
