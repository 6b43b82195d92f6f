package hostcert

import (
	"cmp"
	"slices"

	"github.com/doproxy/doproxy/internal/model/lists"
)

// Change is a group of hosts whose certificate is replaced or taken away in the same way.
type Change struct {
	Hosts []string
	Pool  string // empty for names that are only listed
	// To is what they get. Its Name is empty if that is each host's own.
	To Source
	// IsImmediate says that they have no valid certificate directly after the change.
	IsImmediate bool
}

// Changes compares the certificates of the routed hosts and the listed names. It omits hosts that get their first one.
func Changes(before, after *Table) (all []Change) {
	for _, host := range lists.Set(after.hosts(), before.listed) {
		was := before.Of(host)
		is := after.Of(host)
		isImmediate := was.IsValid && !is.IsValid
		if !isImmediate && !changesPlan(was, is) {
			continue
		}

		next := Change{Pool: after.pools[host], To: is.Planned, IsImmediate: isImmediate}
		if next.To.Name == host {
			next.To.Name = ""
		}
		i := slices.IndexFunc(all, next.isLike)
		if i < 0 {
			i = len(all)
			all = append(all, next)
		}
		all[i].Hosts = append(all[i].Hosts, host)
	}
	return all
}

// ReplacedByWildcard returns the hosts that lose a valid automatic certificate to a custom one that does not name them, sorted.
func ReplacedByWildcard(before, after *Table) (hosts []string) {
	for _, host := range after.hosts() {
		was := before.Of(host)
		next := after.Of(host).Planned
		hasAutomatic := was.IsValid && was.Current.Kind == Automatic
		getsWildcard := next.Kind == Custom && next.Name != host
		if hasAutomatic && getsWildcard && next != was.Planned {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

// changesPlan reports whether a host ends up with another certificate than it has, or was going to get.
func changesPlan(was, is Certificate) bool {
	if was.Planned == is.Planned {
		return false
	}
	if was.IsValid {
		return was.Current != is.Planned
	}
	return was.Planned.Kind != None
}

func (c Change) isLike(other Change) bool {
	return c.Pool == other.Pool && c.To == other.To && c.IsImmediate == other.IsImmediate
}

// Text describes the change. It follows "the TLS certificate of HOSTS" in a sentence.
func (c Change) Text() string {
	name := cmp.Or(c.To.Name, "the same name")
	switch {
	case c.IsImmediate:
		return "is removed immediately, so HTTPS clients get certificate errors"
	case c.To.Kind == None:
		return "is no longer renewed, and is deleted later"
	case c.To.Kind == Automatic:
		return "is replaced by an automatic one for " + name
	}
	return "is replaced by your own for " + name
}
