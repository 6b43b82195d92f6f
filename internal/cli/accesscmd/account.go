package accesscmd

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/doproxy/doproxy/cloud/digitalocean"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/provision"
	"github.com/doproxy/doproxy/inventory/secret"
)

// cloudEndpoint is where DigitalOcean's API is, as launchFile records it. It is zero except on the simulator.
type cloudEndpoint struct {
	URL   string         `json:"url"`
	Allow []netip.Prefix `json:"allow_addresses"`
}

// findEndpoint reads the endpoint from a configuration file if one is given, or else from a cluster directory.
func findEndpoint(file, dir string) (e cloudEndpoint, err error) {
	if data, err := os.ReadFile(filepath.Join(dir, launchFile)); file == "" && dir != "" && err == nil {
		err = json.Unmarshal(data, &e)
		return e, err
	}
	shared, err := config.LoadShared(file)
	if err != nil {
		return e, clierr.Usagef("--config: %w", err)
	}
	return cloudEndpoint{shared.DigitalOcean.URL, shared.DigitalOcean.Allow}, nil
}

// configUsage describes the --config flag of the commands that call DigitalOcean.
const configUsage = "`FILE` whose digitalocean section names another API, such as the simulator"

// openAccount returns the DigitalOcean account of the user's token.
func openAccount(s *session.Session, configFile, dir string) (*digitalocean.Account, error) {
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
		return nil, clierr.Usagef("%s: managing SSH keys requires a DigitalOcean token: set DIGITALOCEAN_ACCESS_TOKEN", s.Op)
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.DialContext, transport.ResponseHeaderTimeout = s.Options.Dial, 30*time.Second
	return digitalocean.NewAccount(digitalocean.Options{
		Token: digitalocean.StaticToken(token), BaseURL: endpoint.URL, Allow: endpoint.Allow, Transport: transport,
	})
}

// addGrantedKey adds a holder's key to the account, and waits until the leader would find it. DigitalOcean rejects a key that it has under
// another name, so revoking one holder never removes another's key.
func addGrantedKey(ctx context.Context, account *digitalocean.Account, uid, holder string, key ssh.PublicKey) error {
	const attempts = 30
	for attempt := range attempts {
		all, err := account.GrantedKeys(ctx, uid)
		if err != nil || slices.ContainsFunc(all, func(k digitalocean.GrantedKey) bool {
			return k.Holder == holder && k.Fingerprint == ssh.FingerprintLegacyMD5(key)
		}) {
			return err
		}
		if attempt == 0 {
			err = account.AddSSHKey(ctx, digitalocean.GrantedKeyName(uid, holder), provision.AuthorizedKey(key))
		} else {
			err = pause(ctx, pollInterval)
		}
		if err != nil {
			return err
		}
	}
	return fmt.Errorf("the account does not list the SSH key of %s yet: run the command again", holder)
}
