package live

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/digitalocean/godo"
)

// account calls the API without doproxy's adapter, whose assumptions are under test.
type account struct{ url, token string }

type object = map[string]any

// statusError is a response other than 2xx.
type statusError struct {
	request, body string
	status        int
}

func (e *statusError) Error() string {
	return fmt.Sprintf("%s: %d %.200s", e.request, e.status, e.body)
}

func hasStatus(err error, status int) bool {
	e, ok := errors.AsType[*statusError](err)
	return ok && e.status == status
}

// expectStatus returns nil if err is a response with an error status.
func expectStatus(err error, status int) error {
	if hasStatus(err, status) {
		return nil
	}
	return errors.Join(fmt.Errorf("the response is not %d", status), err)
}

// send sends one request for a path below /v2/, and decodes the response unless into is nil.
func (a account) send(ctx context.Context, method, path string, body object, into any) (http.Header, error) {
	var data []byte
	if body != nil {
		data, _ = json.Marshal(body)
	}
	request, err := http.NewRequestWithContext(ctx, method, a.url+"/v2/"+path, bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	request.Header = http.Header{"Content-Type": {"application/json"}}
	if a.token != "" {
		request.Header.Set("Authorization", "Bearer "+a.token)
	}
	response, err := newClient(30 * time.Second).Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	switch data, err = io.ReadAll(response.Body); {
	case response.StatusCode >= http.StatusMultipleChoices:
		err = &statusError{method + " /v2/" + path, string(bytes.TrimSpace(data)), response.StatusCode}
	case err == nil && into != nil:
		err = json.Unmarshal(data, into)
	}
	return response.Header, err
}

func newClient(timeout time.Duration) *http.Client {
	return &http.Client{Timeout: timeout, Transport: &http.Transport{DisableKeepAlives: true}}
}

// call is send, but waits for the rate limit, which the cluster shares.
func (a account) call(ctx context.Context, method, path string, body object, into any) (err error) {
	await(ctx, 2*time.Minute, func() error {
		if _, err = a.send(ctx, method, path, body, into); hasStatus(err, http.StatusTooManyRequests) {
			return err
		}
		return nil
	})
	return err
}

func (a account) get(ctx context.Context, path string, into any) error {
	return a.call(ctx, http.MethodGet, path, nil, into)
}

// list reads all pages. The path ends with ? or &.
func list[T any](ctx context.Context, a account, path, key string) (all []T, _ error) {
	const perPage = 200
	for page := 1; ; page++ {
		var body map[string]json.RawMessage
		if err := a.get(ctx, fmt.Sprintf("%sper_page=%d&page=%d", path, perPage, page), &body); err != nil {
			return nil, err
		}
		var entries []T
		if err := json.Unmarshal(body[key], &entries); err != nil {
			return nil, fmt.Errorf("listing %s: %w", key, err)
		}
		if all = append(all, entries...); len(entries) < perPage {
			return all, nil
		}
	}
}

// tagged returns the droplets with a tag. It fails if there is none, or if the API has ignored the filter.
func (a account) tagged(ctx context.Context, tag string) ([]godo.Droplet, error) {
	all, err := list[godo.Droplet](ctx, a, "droplets?tag_name="+tag+"&", "droplets")
	switch {
	case err != nil:
		return nil, err
	case len(all) == 0:
		return nil, fmt.Errorf("no droplet has the tag %s", tag)
	case slices.ContainsFunc(all, func(d godo.Droplet) bool { return !slices.Contains(d.Tags, tag) }):
		return nil, fmt.Errorf("the list for the tag %s has droplets without it", tag)
	}
	return all, nil
}

// resource is anything in the account of a kind that doproxy creates.
type resource struct {
	kind, id string // its path is kind/id
	name     string // for a reserved IP, that of its droplet
	state    string // differs if the resource was changed
}

func (x resource) path() string { return x.kind + "/" + x.id }

// resources lists the account, in an order in which it can be deleted.
func (a account) resources(ctx context.Context) (all []resource, _ error) {
	droplets, err1 := list[godo.Droplet](ctx, a, "droplets?", "droplets")
	for _, d := range droplets {
		slices.Sort(d.Tags)
		all = append(all, resource{"droplets", strconv.Itoa(d.ID), d.Name, fmt.Sprint(d.Status, d.SizeSlug, d.Tags)})
	}
	addresses, err2 := list[godo.ReservedIP](ctx, a, "reserved_ips?", "reserved_ips")
	for _, ip := range addresses {
		x := resource{kind: "reserved_ips", id: ip.IP}
		if ip.Droplet != nil {
			x.name = ip.Droplet.Name
		}
		all = append(all, x)
	}
	firewalls, err3 := list[godo.Firewall](ctx, a, "firewalls?", "firewalls")
	for _, f := range firewalls {
		state, _ := json.Marshal([]any{f.InboundRules, f.OutboundRules, f.Tags, f.DropletIDs})
		all = append(all, resource{"firewalls", f.ID, f.Name, string(state)})
	}
	keys, err4 := list[godo.Key](ctx, a, "account/keys?", "ssh_keys")
	for _, k := range keys {
		all = append(all, resource{"account/keys", strconv.Itoa(k.ID), k.Name, k.Fingerprint})
	}
	tags, err5 := list[godo.Tag](ctx, a, "tags?", "tags")
	for _, t := range tags {
		all = append(all, resource{kind: "tags", id: t.Name, name: t.Name})
	}
	return all, errors.Join(err1, err2, err3, err4, err5)
}

// await repeats try until it succeeds, and otherwise returns its last error. The pauses grow to five seconds.
func await(ctx context.Context, limit time.Duration, try func() error) error {
	deadline := time.Now().Add(limit)
	for pause := 100 * time.Millisecond; ; pause = min(2*pause, 5*time.Second) {
		err := try()
		if err == nil || time.Now().After(deadline) {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(pause):
		}
	}
}
