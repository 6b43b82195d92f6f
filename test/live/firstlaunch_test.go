package live

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/digitalocean/godo"
)

func (r *run) checkLimits(ctx context.Context) error {
	var body struct{ Account godo.Account }
	if err := r.account.get(ctx, "account", &body); err != nil {
		return err
	}
	got := body.Account
	return expect(got.DropletLimit >= 3 && got.FloatingIPLimit >= 3, "%d droplets and %d reserved IPs", got.DropletLimit, got.FloatingIPLimit)
}

func (r *run) checkIPv6List(ctx context.Context) error {
	var body struct {
		List []struct{} `json:"reserved_ipv6s"`
		Meta struct{ Total *int }
	}
	if err := r.account.get(ctx, "reserved_ipv6", &body); err != nil {
		return err
	}
	return errors.Join(expect(body.List != nil, "the list is missing or null"), expect(body.Meta.Total != nil, "meta.total is missing"))
}

func (r *run) checkKeyListLimit(ctx context.Context) (err error) {
	for range 11 {
		if _, err = r.account.send(ctx, http.MethodGet, "account/keys", nil, nil); err != nil {
			break
		}
	}
	_, otherErr := r.account.send(ctx, http.MethodGet, "sizes", nil, nil)
	return errors.Join(expectStatus(err, http.StatusTooManyRequests), otherErr)
}

// probeUserData serves an em dash, as the droplet has received it.
const probeUserData = `#!/bin/sh
mkdir -m 755 /run/probe
printf %s '—' >/run/probe/index.html
systemd-run --uid=nobody python3 -m http.server --directory /run/probe 8000
`

func (r *run) checkUserDataEncoding(ctx context.Context) error {
	var got []byte
	err := await(ctx, patience, func() (err error) {
		got, err = r.visitProbe(ctx)
		return err
	})
	if err != nil {
		return err
	}
	return expect(string(got) == "\u00e2\u0080\u0094", "an em dash arrives as %+q", got)
}

func (r *run) visitProbe(ctx context.Context) ([]byte, error) {
	var body struct{ Droplet godo.Droplet }
	if err := r.account.get(ctx, dropletPath(r.probe), &body); err != nil {
		return nil, err
	}
	address, _ := body.Droplet.PublicIPv4()
	if address == "" {
		return nil, errors.New("the droplet has no public address")
	}

	response, err := newClient(10 * time.Second).Get("http://" + net.JoinHostPort(address, "8000") + "/")
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	return io.ReadAll(io.LimitReader(response.Body, 100))
}
