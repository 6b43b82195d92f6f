package release

import (
	"cmp"
	"maps"
	"reflect"
	"slices"

	"github.com/doproxy/doproxy/inventory"
)

// Same reports whether two containers, which may be nil, have the same image, environment and secrets.
func Same(a, b *inventory.Container) bool {
	return a != nil && b != nil && a.Image == b.Image && a.Digest == b.Digest && maps.Equal(a.Env, b.Env) && maps.Equal(a.Secrets, b.Secrets)
}

// CanShare reports whether other pools may be linked to one with this template. Links form no chains, and so no cycles.
func CanShare(t *inventory.Template) bool { return t.Container != nil && t.Source() == "" }

// Linked returns the pools that take their release from a source, by name.
func Linked(st *inventory.State, source string) (all []*inventory.Pool) {
	for p := range st.Pools.Values() {
		if p.Template.Source() == source {
			all = append(all, p)
		}
	}
	slices.SortFunc(all, func(a, b *inventory.Pool) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// Inherit returns a linked pool with the release of its source. A pool that takes requests defaults to the source's port.
func Inherit(spec inventory.PoolSpec, source *inventory.Container) inventory.PoolSpec {
	c := *spec.Template.Container
	c.Image, c.Digest, c.Env, c.Secrets, c.Registry = source.Image, source.Digest, source.Env, source.Secrets, source.Registry
	if !spec.Worker && (c.Port == 0 || c.PortDetected) {
		c.Port, c.PortDetected, spec.Backend.Port = source.Port, true, source.Port
	}
	spec.Template.Container = &c
	return spec
}

// IsBehind reports whether a linked pool has yet to take the release of its source, which may be nil.
func IsBehind(p, source *inventory.Pool) bool {
	return source != nil && CanShare(&source.Template) && !reflect.DeepEqual(p.PoolSpec, Inherit(p.PoolSpec, source.Template.Container))
}

// LeavesSource reports whether returning to a generation would separate a linked pool from its source's release.
func LeavesSource(p *inventory.Pool, g *inventory.Generation) bool {
	return p.Template.Source() != "" && g.Template.Source() == p.Template.Source() && !Same(p.Template.Container, g.Template.Container)
}
