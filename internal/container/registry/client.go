// Package registry pins the images of container pools to digests, and fills in what a pool file may omit about its container.
package registry

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	oci "github.com/opencontainers/image-spec/specs-go/v1"
	"oras.land/oras-go/v2/content"
	"oras.land/oras-go/v2/errdef"
	"oras.land/oras-go/v2/registry/remote"
	"oras.land/oras-go/v2/registry/remote/auth"
	"oras.land/oras-go/v2/registry/remote/errcode"
	"oras.land/oras-go/v2/registry/remote/retry"

	"github.com/doproxy/doproxy/inventory"
)

// Timeout bounds the lookup of one image, including retries.
const Timeout = 20 * time.Second

const (
	dropletPlatform = "linux/amd64"
	// maxDocument bounds a manifest or an image configuration, in bytes.
	maxDocument = 4 << 20
)

// Image describes an image that droplets can run.
type Image struct {
	Digest  string   // of the index if there is one, as `docker push` prints it
	Ports   []uint16 // exposed TCP ports, sorted
	Volumes []string // the directories of VOLUME instructions, sorted
}

// Error explains why a container cannot run.
type Error struct {
	inventory.Violation
	// IsTemporary is set if the registry gave no verdict, so that the same request may succeed later.
	IsTemporary bool
}

func (e *Error) Error() string {
	if e.Value == nil {
		return e.Field + ": " + e.Fix
	}
	return fmt.Sprintf("%s: %q %s", e.Field, e.Value, e.Fix)
}

func invalid(field string, value any, format string, args ...any) *Error {
	return &Error{Violation: inventory.Violation{Field: "template." + field, Value: value, Fix: fmt.Sprintf(format, args...)}}
}

// platformError lists the platforms of an image that droplets cannot run.
type platformError []string

func (e platformError) Error() string { return fmt.Sprintf("%.200q", strings.Join(e, ", ")) }

// Lookup asks a container's registry for its image. The password must be decrypted. A nil transport uses the network. Errors have the
// type *Error.
func Lookup(ctx context.Context, transport http.RoundTripper, c *inventory.Container) (Image, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	repo, err := open(transport, c)
	if err != nil {
		return Image{}, err
	}
	image, err := inspect(ctx, repo)
	if err != nil {
		return Image{}, explain(c, err)
	}
	return image, nil
}

// CheckAccess is Lookup with only a HEAD request, which Docker Hub does not count as a pull. The caller sets the deadline.
func CheckAccess(ctx context.Context, transport http.RoundTripper, c *inventory.Container) error {
	repo, err := open(transport, c)
	if err != nil {
		return err
	}
	if _, err := repo.Resolve(ctx, repo.Reference.Reference); err != nil {
		return explain(c, err)
	}
	return nil
}

func open(transport http.RoundTripper, c *inventory.Container) (*remote.Repository, error) {
	repo, err := remote.NewRepository(c.PinnedImage())
	if err != nil {
		return nil, invalid("container.image", c.Image, "is invalid: %v", err)
	}
	client := &auth.Client{Client: &http.Client{Transport: retry.NewTransport(cmp.Or(transport, defaultTransport))}, Cache: auth.NewCache()}
	client.SetUserAgent("doproxy")
	if r := c.Credentials(); r != nil {
		client.Credential = auth.StaticCredential(repo.Reference.Registry, auth.Credential{Username: r.Username, Password: r.Password})
	}
	repo.Client, repo.PlainHTTP = client, isLoopback(repo.Reference.Registry)
	return repo, nil
}

// isLoopback reports whether a registry is on this machine. As with Docker, only those are reached without TLS.
func isLoopback(host string) bool {
	name, _, _ := strings.Cut(host, ":")
	address, _ := netip.ParseAddr(name)
	return name == "localhost" || address.IsLoopback()
}

func inspect(ctx context.Context, repo *remote.Repository) (Image, error) {
	top, body, err := repo.FetchReference(ctx, repo.Reference.Reference)
	if err != nil {
		return Image{}, err
	}
	var manifest struct { // an index or an image, in OCI's or Docker's format
		Manifests []oci.Descriptor `json:"manifests"`
		Config    oci.Descriptor   `json:"config"`
	}
	if err := decode(body, top, &manifest); err != nil {
		return Image{}, err
	}
	if len(manifest.Manifests) > 0 {
		chosen, err := choosePlatform(manifest.Manifests)
		if err != nil {
			return Image{}, err
		}
		if err := fetch(ctx, repo, chosen, &manifest); err != nil {
			return Image{}, err
		}
	}
	var config oci.Image
	if err := fetch(ctx, repo, manifest.Config, &config); err != nil {
		return Image{}, err
	}
	if platform := config.OS + "/" + config.Architecture; platform != dropletPlatform {
		return Image{}, platformError{platform}
	}
	image := Image{Digest: top.Digest.String(), Volumes: slices.Sorted(maps.Keys(config.Config.Volumes))}
	for exposed := range config.Config.ExposedPorts {
		if port, err := strconv.ParseUint(strings.TrimSuffix(exposed, "/tcp"), 10, 16); err == nil && port > 0 {
			image.Ports = append(image.Ports, uint16(port))
		}
	}
	slices.Sort(image.Ports)
	image.Ports = slices.Compact(image.Ports)
	return image, nil
}

func choosePlatform(manifests []oci.Descriptor) (oci.Descriptor, error) {
	var others platformError
	for _, m := range manifests {
		switch {
		case m.Platform == nil || m.Platform.OS+"/"+m.Platform.Architecture == dropletPlatform:
			return m, nil
		case m.Platform.OS != "unknown": // BuildKit's attestations
			others = append(others, m.Platform.OS+"/"+m.Platform.Architecture)
		}
	}
	return oci.Descriptor{}, others
}

func fetch(ctx context.Context, repo *remote.Repository, d oci.Descriptor, into any) error {
	if err := d.Digest.Validate(); err != nil {
		return fmt.Errorf("unsupported manifest: %w", err)
	}
	body, err := repo.Fetch(ctx, d)
	if err != nil {
		return err
	}
	return decode(body, d, into)
}

// decode verifies a document against its digest, parses it and closes body.
func decode(body io.ReadCloser, d oci.Descriptor, into any) error {
	defer body.Close()
	if d.Size > maxDocument {
		return fmt.Errorf("its metadata exceeds %d MiB", maxDocument>>20)
	}
	data, err := content.ReadAll(body, d)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, into)
}

// explain omits response bodies and URLs, which may contain credentials.
func explain(c *inventory.Container, err error) *Error {
	const field = "container.image"
	host, status := c.Reference().Host, 0
	if response, ok := errors.AsType[*errcode.ErrorResponse](err); ok {
		status, err = response.StatusCode, fmt.Errorf("HTTP status %d", response.StatusCode)
	} else if request, ok := errors.AsType[*url.Error](err); ok {
		err = request.Err
	}
	if platforms, ok := errors.AsType[platformError](err); ok {
		return invalid(field, c.Image, "is built for %v, but droplets need %s: build it with --platform %[2]s", platforms, dropletPlatform)
	}
	isDenied := status == http.StatusUnauthorized || status == http.StatusForbidden || errors.Is(err, auth.ErrBasicCredentialNotFound)
	switch {
	case errors.Is(err, errdef.ErrNotFound) || status == http.StatusNotFound:
		return invalid(field, c.Image, "was not found at %s: check its name and tag, and that it was pushed", host)
	case isDenied && c.Credentials() != nil:
		return invalid(field, c.Image, "cannot be pulled, because %s denied access: check the image's name, the username, and that the "+
			"password is correct and has not expired", host)
	case isDenied: // registries do not reveal which repositories exist
		return invalid(field, c.Image, "does not exist or is private: check its name, or set credentials for %s with "+
			"template.container.registry or `doproxy deploy --username`", host)
	}
	e := invalid(field, c.Image, "could not be looked up at %s (%v): check the host, or retry later", host, err)
	if status == http.StatusTooManyRequests {
		e.Fix = "could not be looked up, because of the rate limit of " + host + ": retry later, or set credentials with a higher limit"
	}
	e.IsTemporary = true
	return e
}
