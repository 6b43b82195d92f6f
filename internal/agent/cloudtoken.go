package agent

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/cloud/digitalocean"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/mirror"
)

// RotatedTokenPath is the file with the current DigitalOcean token, encrypted with the configured one. It outlives the store, and stops
// applying when an operator configures another token.
func RotatedTokenPath(stateDir string) string { return filepath.Join(stateDir, "cloud-token") }

// savedToken returns the DigitalOcean token that this node used last.
func savedToken(cfg *config.Config) string {
	rotation, _ := os.ReadFile(RotatedTokenPath(cfg.StateDir)) // without the file, the configured token applies
	return (&inventory.CloudToken{Rotations: [][]byte{rotation}}).Resolve(cfg.Token.Reveal())
}

func saveToken(cfg *config.Config, token string) error {
	chain, err := new(inventory.CloudToken).Rotate(cfg.Token.Reveal(), token)
	if err != nil {
		return err
	}
	return inventory.WritePrivate(RotatedTokenPath(cfg.StateDir), chain.Rotations[0])
}

// cloudToken is the node's DigitalOcean token. It follows the rotations in the inventory.
type cloudToken struct {
	mirror *mirror.Mirror

	mu    sync.Mutex
	chain *inventory.CloudToken // from which token was resolved
	token string
}

func (t *cloudToken) current() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if chain := t.mirror.State().CloudToken; chain != t.chain {
		t.chain, t.token = chain, chain.Resolve(t.token)
	}
	return t.token
}

// Get is a digitalocean.Options.Token.
func (t *cloudToken) Get() (string, error) {
	if token := t.current(); token != "" {
		return token, nil
	}
	return "", errNoToken
}

// watchToken saves each new token, and only then reports it.
func (a *agent) watchToken(ctx context.Context) error {
	wake, cancel := a.mirror.Subscribe()
	defer cancel()
	for saved := savedToken(a.cfg); ; {
		if token := a.token.current(); token != saved {
			if err := saveToken(a.cfg, token); err != nil {
				a.logger.Error("cannot save the rotated DigitalOcean token", "error", err)
				if err := timing.Sleep(ctx, 10*time.Second); err != nil {
					return err
				}
				continue
			}
			saved = token
			a.reporter.SetCloudFingerprint(inventory.CloudFingerprint(token))
			a.logger.Info("switched to the rotated DigitalOcean token")
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-wake:
		}
	}
}

// CloudToken implements server.CloudTokens.
func (a *agent) CloudToken() string { return a.token.current() }

// CheckCloudToken implements server.CloudTokens.
func (a *agent) CheckCloudToken(ctx context.Context, st *inventory.State, token string) (problem string, err error) {
	if !config.IsToken(token) {
		return "is not a DigitalOcean token: pass only the token, which starts with dop_v1_", nil
	}
	ctx, cancel := context.WithTimeout(ctx, 25*time.Second)
	defer cancel()
	problem, err = a.probeToken(ctx, st, token)
	if refused, ok := errors.AsType[*cloud.RefusedError](err); ok && refused.Field == inventory.TokenField {
		return fmt.Sprintf("was rejected by DigitalOcean (%s): check that it is complete, and neither expired nor revoked", refused.Message), nil
	}
	if err != nil {
		// Clients retry UNAVAILABLE rapidly, and the repeated checks would exhaust the rate limit.
		return "", status.Errorf(codes.FailedPrecondition, "cannot check the token: %v; nothing was changed: try again later", err)
	}
	return problem, nil
}

func (a *agent) probeToken(ctx context.Context, st *inventory.State, token string) (problem string, err error) {
	api, err := digitalocean.New(digitalocean.Options{
		Token: digitalocean.StaticToken(token), BaseURL: a.cfg.DigitalOcean.URL, Allow: a.cfg.DigitalOcean.Allow,
		Cluster: st.Meta.UID, UserAgent: "doproxy/" + a.version, Transport: a.o.Cloud,
	})
	if err != nil {
		return "", err
	}
	if err := api.ProbeScopes(ctx, usedScopes(st)); err != nil {
		return "", err
	}
	if missing := api.MissingScopes(); len(missing) > 0 {
		return "was denied requests that need " + strings.Join(missing, ", ") +
			": create one with the scopes in `doproxy help docs/configuration.md#token-scopes`", nil
	}
	droplets := sampleDroplets(st)
	if len(droplets) == 0 {
		return "", nil // no droplet ties the cluster to an account yet
	}
	if isOwner, err := api.OwnsCluster(ctx, droplets); isOwner || err != nil {
		return "", err
	}
	return "belongs to another DigitalOcean account or team, which has none of this cluster's droplets: create it in the cluster's team", nil
}

// usedScopes returns the scopes that the cluster's configuration needs.
func usedScopes(st *inventory.State) (scopes []string) {
	for _, feature := range usedFeatures(st) {
		scopes = append(scopes, feature.Scopes()...)
	}
	if st.Settings.ManagesFirewalls() {
		scopes = append(scopes, "firewall:read", "firewall:create", "firewall:update", "firewall:delete")
	}
	usesProjects := st.Settings.Defaults != nil && st.Settings.Defaults.Project != ""
	isFromCloud := func(m inventory.ScalingMetric) bool { return m.Type != inventory.MetricPrometheus }
	for p := range st.Pools.Values() {
		usesProjects = usesProjects || p.Template.Project != ""
		if p.Autoscaling != nil && slices.ContainsFunc(p.Autoscaling.Metrics, isFromCloud) {
			scopes = append(scopes, digitalocean.FeatureMonitoring.Scopes()...)
		}
	}
	if usesProjects {
		scopes = append(scopes, "project:read", "project:assign_resource")
	}
	return scopes
}

// sampleDroplets returns the IDs of a few of the cluster's droplets, load balancers first.
func sampleDroplets(st *inventory.State) (ids []int64) {
	for n := range st.Nodes.Values() {
		ids = append(ids, n.Droplet)
	}
	for d := range st.Droplets.Values() {
		ids = append(ids, d.ID)
	}
	ids = slices.DeleteFunc(ids, func(id int64) bool { return id == 0 })
	return ids[:min(len(ids), 5)]
}
