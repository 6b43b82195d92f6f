// Package cloudaccount opens the DigitalOcean account for commands that call it directly, with the user's own token.
package cloudaccount

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/cloud/digitalocean"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/secret"
)

// LaunchFile is what `doproxy launch` records in a cluster directory.
const LaunchFile = session.LaunchFile

// Endpoint is where DigitalOcean's API is, as LaunchFile records it. It is zero except on the simulator.
type Endpoint struct {
	URL   string         `json:"url"`
	Allow []netip.Prefix `json:"allow_addresses"`
}

// findEndpoint reads the endpoint from a configuration file if one is given, or else from a cluster directory.
func findEndpoint(file, dir string) (e Endpoint, err error) {
	if data, err := os.ReadFile(filepath.Join(dir, LaunchFile)); file == "" && dir != "" && err == nil {
		err = json.Unmarshal(data, &e)
		return e, err
	}
	shared, err := config.LoadShared(file)
	if err != nil {
		return e, clierr.Usagef("--config: %w", err)
	}
	return Endpoint{shared.DigitalOcean.URL, shared.DigitalOcean.Allow}, nil
}

// ConfigUsage describes the --config flag of the commands that call DigitalOcean.
const ConfigUsage = "`FILE` whose digitalocean section names another API, such as the simulator"

// Open returns the DigitalOcean account of the user's token.
func Open(s *session.Session, configFile, dir string) (*digitalocean.Account, error) {
	endpoint, err := findEndpoint(configFile, dir)
	if err != nil {
		return nil, err
	}
	text := s.Options.Getenv("DIGITALOCEAN_ACCESS_TOKEN")
	if text == "" && s.Options.Interactive(s.In) {
		if text, err = s.ReadSecret("DigitalOcean token (not shown): "); err != nil {
			return nil, err
		}
	}
	token := secret.TokenIn([]byte(text))
	if !config.IsToken(token) {
		return nil, clierr.Usagef("%s: a DigitalOcean token is required: set DIGITALOCEAN_ACCESS_TOKEN", s.Op)
	}
	return endpoint.Open(token, s.Options.Dial, nil)
}

// Open returns the account of a token. wait is a digitalocean.Options.WaitThrottled, and may be nil.
func (e Endpoint) Open(
	token string, dial func(context.Context, string, string) (net.Conn, error), wait func(context.Context, time.Time) error,
) (*digitalocean.Account, error) {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.DialContext, transport.ResponseHeaderTimeout = dial, 30*time.Second
	return digitalocean.NewAccount(digitalocean.Options{
		Token: digitalocean.StaticToken(token), BaseURL: e.URL, Allow: e.Allow, Transport: transport, WaitThrottled: wait,
	})
}

// CheckToken returns the reason why the API at a URL rejects a token. That is "" if the API accepts it, or is unreachable.
func CheckToken(ctx context.Context, url, token string) (rejection string, err error) {
	api, err := digitalocean.New(digitalocean.Options{Token: digitalocean.StaticToken(token), BaseURL: url, Cluster: "none"})
	if err != nil {
		return "", err
	}
	_, err = api.CheckScopes(ctx)
	if refused, ok := errors.AsType[*cloud.RefusedError](err); ok && refused.Field == inventory.TokenField {
		return cmp.Or(refused.Message, refused.ID), nil
	}
	return "", nil
}
