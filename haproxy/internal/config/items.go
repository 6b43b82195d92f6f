package config

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// An item is a part of a configuration that can stay at its last accepted version while the others change. It is a pool's backend without
// its servers, named like the pool, or a setting of the cluster, named by its key. No pool has a dot in its name.

// settingFields are the fields of Config that are items.
var settingFields = slices.DeleteFunc(slices.Collect(reflect.TypeFor[Config]().Fields()), func(f reflect.StructField) bool {
	return !IsSetting(f.Tag.Get("option"))
})

// IsSetting reports whether an item is a setting of the cluster, and not a pool.
func IsSetting(item string) bool { return strings.HasPrefix(item, "ingress.") }

func (c *Config) field(index []int) reflect.Value {
	return reflect.ValueOf(c).Elem().FieldByIndex(index)
}

// ChangedItems returns the items of desired that are new or differ from the accepted ones. Settings come first, as pools depend on them.
func ChangedItems(accepted, desired *Config) (items []string) {
	for _, f := range settingFields {
		if !isSameJSON(accepted.field(f.Index).Interface(), desired.field(f.Index).Interface()) {
			items = append(items, f.Tag.Get("option"))
		}
	}
	items = slices.Compact(items) // a setting may have two fields
	accepted, desired = accepted.withoutServers(), desired.withoutServers()
	for i := range desired.Backends {
		if b := &desired.Backends[i]; !isSameJSON(FindBackend(accepted, b.Name), b) {
			items = append(items, b.Name)
		}
	}
	return items
}

// isSameJSON compares values of which one may come from a Snapshot.
func isSameJSON(a, b any) bool {
	x, _ := json.Marshal(a)
	y, _ := json.Marshal(b)
	return bytes.Equal(x, y)
}

// Revert returns desired with some items at their accepted versions. A pool that has none is left out. If a reverted pool is protected,
// its new routes go to a backend without servers, so that no other pool serves them unprotected.
func Revert(accepted, desired *Config, items []string) *Config {
	out := *desired
	for _, f := range settingFields {
		if slices.Contains(items, f.Tag.Get("option")) {
			out.field(f.Index).Set(accepted.field(f.Index))
		}
	}
	out.Backends = make([]Backend, 0, len(desired.Backends))
	for i := range desired.Backends {
		b := &desired.Backends[i]
		if !slices.Contains(items, b.Name) {
			out.Backends = append(out.Backends, *b)
			continue
		}
		if previous := FindBackend(accepted, b.Name); previous != nil {
			kept := *previous
			kept.Servers, kept.pendingRoutes = b.Servers, b.pendingRoutes
			out.Backends = append(out.Backends, kept)
		}
		if b.TCPPort == 0 && len(b.protectors(desired)) > 0 && b.hasNewRoutes(accepted) {
			out.Backends = append(out.Backends, b.closed())
		}
	}
	return &out
}

// MissingProtection returns one of the reverted items on which the access rules of a pool's new routes depend, or "".
func MissingProtection(accepted, desired *Config, pool string, reverted []string) string {
	b := FindBackend(desired, pool)
	if b == nil || !b.hasNewRoutes(accepted) {
		return ""
	}
	protectors := b.protectors(desired)
	for _, item := range reverted {
		// Settings decide which address and which certificate a client has.
		if len(protectors) > 0 && IsSetting(item) || slices.Contains(protectors, item) {
			return item
		}
	}
	return ""
}

// protectors returns the pools whose access rules apply to the backend's routes.
func (b *Backend) protectors(c *Config) []string {
	return slices.DeleteFunc(backendView{Backend: *b}.SplitPools(), func(name string) bool {
		pool := FindBackend(c, name)
		return pool == nil || len(pool.Options.Access) == 0
	})
}

// hasNewRoutes reports whether the backend has other routes or split targets than its accepted version.
func (b *Backend) hasNewRoutes(accepted *Config) bool {
	previous := FindBackend(accepted, b.Name)
	return previous == nil || !isSameJSON(previous.closed(), b.closed()) ||
		!slices.Equal(backendView{Backend: *previous}.SplitPools(), backendView{Backend: *b}.SplitPools())
}

// closed returns a backend with the same routes and nothing else. Its name sorts after the pool's, which keeps the routes that both have.
func (b *Backend) closed() Backend {
	closed := routedBackend(b.routing())
	closed.Name, closed.Options.Routes = b.Name+".closed", slices.Clone(b.Options.Routes)
	for i := range closed.Options.Routes {
		r := &closed.Options.Routes[i]
		r.Split, r.StripPrefix, r.ReplacePrefix = false, false, ""
	}
	return closed
}

// Snapshot records the items from which a configuration file was rendered.
type Snapshot struct {
	Checksum string // of the file without its servers
	Config   *Config
}

// NewSnapshot returns the snapshot of a configuration and its rendering.
func NewSnapshot(c *Config, file []byte) Snapshot {
	return Snapshot{skeletonChecksum(file), c.withoutServers()}
}

// Describes reports whether the snapshot belongs to a file. Earlier versions change the file and leave the snapshot.
func (s Snapshot) Describes(file []byte) bool { return s.Checksum == skeletonChecksum(file) }

func skeletonChecksum(file []byte) string {
	return fmt.Sprintf("%x", sha256.Sum256(skeletonOf(file).text))
}
