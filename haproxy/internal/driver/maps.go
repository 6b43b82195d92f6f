package driver

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"maps"
	"os"

	"github.com/doproxy/doproxy/haproxy/internal/config"
	"github.com/doproxy/doproxy/haproxy/runtime"
)

// runtimeMaps keeps the maps in HAProxy's memory equal to those of the desired configuration, without a reload.
type runtimeMaps struct {
	client *runtime.Client
	file   *configFile
	// secretKey is the entry of the route map that authenticates the agent's probes. No route has its question mark.
	secretKey string
	hasSecret bool

	routes, fast, settings, https runtimeMap
}

// runtimeMap is the last known state of one map.
type runtimeMap struct {
	id      string // for commands; empty if the running file does not use the map
	entries map[string]string
	worker  int
}

// audit reads the maps of a worker and returns their drift.
func (m *runtimeMaps) audit(ctx context.Context, worker int, hasHTTPS bool) (drift []config.Drift, err error) {
	expected, err := m.read(ctx, &m.routes, config.RouteMapPrefix(m.file.path), worker)
	if err != nil {
		return nil, err
	}
	_, m.hasSecret = m.routes.entries[m.secretKey]
	delete(m.routes.entries, m.secretKey)
	for key, backend := range expected {
		if m.routes.entries[key] != backend {
			drift = append(drift, config.Drift{Subject: key, Message: "the route is missing or points to another pool"})
		}
	}
	for key := range m.routes.entries {
		if expected[key] == "" {
			drift = append(drift, config.Drift{Subject: key, Message: "the route was added externally"})
		}
	}
	compare := func(state *runtimeMap, prefix, subject string) {
		if expected, err = m.read(ctx, state, prefix, worker); err == nil && !maps.Equal(expected, state.entries) {
			drift = append(drift, config.Drift{Subject: subject, Message: "they were changed in HAProxy's memory"})
		}
	}
	if compare(&m.fast, config.FastMapPrefix(m.file.path), "fast path hosts"); err != nil {
		return nil, err
	}
	if compare(&m.settings, config.SettingsMapPrefix(m.file.path), "pool settings"); err == nil && hasHTTPS {
		compare(&m.https, config.HTTPSMapPrefix(m.file.path), "HTTPS hosts")
	} else {
		m.https = runtimeMap{}
	}
	return drift, err
}

// read updates state from HAProxy and returns the entries that were expected. For a new worker, those are the ones that it has.
func (m *runtimeMaps) read(ctx context.Context, state *runtimeMap, prefix string, worker int) (expected map[string]string, err error) {
	id, entries, err := m.find(ctx, prefix)
	if err != nil {
		return nil, err
	}
	if expected = entries; state.id == id && state.worker == worker {
		expected = state.entries
	}
	*state = runtimeMap{id, entries, worker}
	return expected, nil
}

// find returns a map of the running configuration. Every pool has rules that use the settings, so HAProxy may not list that map.
func (m *runtimeMaps) find(ctx context.Context, prefix string) (id string, entries map[string]string, err error) {
	id, entries, err = m.client.Map(ctx, prefix)
	if err != nil || id != "" {
		return id, entries, err
	}
	if prefix != config.SettingsMapPrefix(m.file.path) || m.isUnused(prefix) {
		return "", nil, nil
	}
	return m.client.UnlistedMap(ctx)
}

// isUnused reports whether the configuration file is known not to name a map, as with some custom templates.
func (m *runtimeMaps) isUnused(prefix string) bool {
	content, err := os.ReadFile(m.file.path)
	return err == nil && !bytes.Contains(content, []byte(prefix))
}

// converge gives HAProxy the entries of a configuration. Unless HAProxy's file isKnown to match it, only the secret is added.
func (m *runtimeMaps) converge(ctx context.Context, target *config.Config, isKnown bool) error {
	if m.routes.id != "" && !m.hasSecret {
		if err := m.add(ctx, m.routes.id, m.secretKey, "asked"); err != nil {
			return err
		}
		m.hasSecret = true
	}
	if !isKnown {
		return nil
	}
	// A host leaves the fast path before the rules that it needs take effect.
	routes, fast := config.RouteEntries(target)
	if err := m.replace(ctx, &m.fast, fast); err != nil {
		return err
	}
	if err := m.replace(ctx, &m.routes, routes); err != nil {
		return err
	}
	if err := m.replace(ctx, &m.settings, config.SettingsEntries(target.Backends)); err != nil || target.HTTPS == nil {
		return err
	}
	return m.replace(ctx, &m.https, config.HTTPSEntries(target))
}

// replace changes all entries of a map in one transaction.
func (m *runtimeMaps) replace(ctx context.Context, state *runtimeMap, desired map[string]string) error {
	if state.id == "" || maps.Equal(state.entries, desired) {
		return nil
	}
	entries, kind := maps.Clone(desired), "settings"
	if state == &m.routes {
		entries[m.secretKey], kind = "asked", "routes"
	}
	var err error
	if key := onlyAddition(state.entries, desired); key != "" { // as atomic, without sending every other host again
		err = m.add(ctx, state.id, key, desired[key])
	} else {
		err = m.client.ReplaceMap(ctx, state.id, entries)
	}
	if err != nil {
		return err
	}
	m.file.logger.Info("updated a map in haproxy", "map", kind, "entries", len(desired))
	state.entries = desired
	m.file.markChanged()
	return nil
}

func (m *runtimeMaps) add(ctx context.Context, id, key, value string) error {
	refusals, err := m.client.Run(ctx, runtime.AddEntry(id, key, value))
	return cmp.Or(err, errors.Join(refusals...))
}

// onlyAddition returns the key of a new entry, if the maps differ in nothing else.
func onlyAddition(before, after map[string]string) (added string) {
	if len(after) != len(before)+1 {
		return ""
	}
	for key, value := range after {
		if before[key] != value {
			if added != "" {
				return ""
			}
			added = key
		}
	}
	return added
}
