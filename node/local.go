package node

import (
	"context"
	"errors"
	"fmt"
	"text/template"

	"github.com/doproxy/doproxy/haproxy"
)

// ErrNoCluster is returned before the node has read the cluster's records.
var ErrNoCluster = errors.New("this node has not read the cluster's records yet")

// Local answers what the API asks about this node's HAProxy.
type Local struct {
	Node       string         // the name of this node
	Base       haproxy.Config // all but the backends
	ConfigFile string         // that HAProxy reads
	Template   func() (*template.Template, error)
	Mirror     Mirror
	HAProxy    interface {
		Status() haproxy.Status
		Reload(ctx context.Context) error
	}
}

// Reload has HAProxy read a newly rendered configuration; its error says why the old
// worker still serves.
func (l *Local) Reload(ctx context.Context) error { return l.HAProxy.Reload(ctx) }

// Reloads returns how many reloads the agent has made.
func (l *Local) Reloads() int64 { return int64(l.HAProxy.Status().Reloads) }

// ReplacementWarning says which configuration serves now that doproxy is to replace, and where it will be kept.
func (l *Local) ReplacementWarning() string { return haproxy.ReplacementWarning(l.ConfigFile) }

// Render returns the configuration as the template renders it now, and the file in
// which the agent keeps it. It changes nothing.
func (l *Local) Render(ctx context.Context) (config []byte, path string, err error) {
	cfg, err := l.TemplateData(ctx)
	if err != nil {
		return nil, "", err
	}
	tmpl, err := l.Template()
	if err != nil {
		return nil, "", err
	}
	config, err = haproxy.Render(tmpl, cfg)
	return config, l.ConfigFile, err
}

// TemplateData returns what Render gives the template.
func (l *Local) TemplateData(context.Context) (haproxy.Config, error) {
	state := l.Mirror.State()
	if state.Meta == nil {
		return haproxy.Config{}, fmt.Errorf("no configuration yet: %w", errors.Join(state.Err, ErrNoCluster))
	}
	base := l.Base
	if served := l.HAProxy.Status().Certificates; served != nil {
		base.Binds = served.Binds
	}
	base.Region = regionOf(base, state, l.Node)
	entrance := entranceOf(state)
	cfg := haproxy.NewTracker(base).Wanted(entrance.served(state.With(state.PoolsOf(l.Node), state.Droplets)), base.Region)
	cfg.Nodes, cfg.Closing = clusterNodes(state), isDrained(state, l.Node)
	entrance.set(&cfg)
	return cfg.WithoutEjected(), nil
}
