package warning

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// FindPredecessors returns the stored container pools that give up a host to a new pool. planned are the pools that change with it. A
// pool that keeps the host for other paths is another application, and does not count.
func FindPredecessors(st *inventory.State, created *inventory.Pool, planned []*inventory.Pool) (all []*inventory.Pool) {
	for _, next := range planned {
		before := st.Pools.Get(next.Name)
		if before == nil || before.Template.Container == nil {
			continue
		}
		isMoved := func(host string) bool {
			return slices.Contains(created.Backend.ClientHosts(), host) && !slices.Contains(next.Backend.ClientHosts(), host)
		}
		if slices.ContainsFunc(before.Backend.ClientHosts(), isMoved) {
			all = append(all, before)
		}
	}
	return all
}

// ForSuccessor names how a new pool's image and secret names differ from those of a predecessor. withdrawn names its secrets whose
// values the predecessor has replaced or deleted.
func ForSuccessor(predecessor, created *inventory.Pool, withdrawn []string) []*pb.PoolWarning {
	old, c := predecessor.Template.Container, created.Template.Container
	var differences []string
	switch {
	case c == nil:
		c = new(inventory.Container)
		differences = append(differences, "runs no container instead of "+old.Image)
	case c.Digest == old.Digest:
	case c.Image == old.Image:
		differences = append(differences, fmt.Sprintf("runs another build of %s than %s", c.Image, old.Digest))
	default:
		differences = append(differences, fmt.Sprintf("runs %s instead of %s", c.Image, old.Image))
	}

	addNames := func(one, many string, names []string) {
		if len(names) == 1 {
			differences = append(differences, one+" "+names[0])
		} else if len(names) > 1 {
			differences = append(differences, many+" "+strings.Join(names, ", "))
		}
	}
	addNames("lacks the secret", "lacks the secrets", secretsOnlyIn(old, c))
	addNames("adds the secret", "adds the secrets", secretsOnlyIn(c, old))
	addNames("has the withdrawn value of", "has the withdrawn values of", withdrawn)
	if len(differences) == 0 {
		return nil
	}

	return []*pb.PoolWarning{{Field: "template.container", Disruptive: true, Message: fmt.Sprintf(
		"takes over hosts from pool %s, but %s. A new pool inherits neither the deployed image nor the secrets: set them in its file",
		predecessor.Name, strings.Join(differences, "; "))}}
}

// secretsOnlyIn returns the sorted names of the secrets that a has and b lacks.
func secretsOnlyIn(a, b *inventory.Container) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(a.Secrets)), func(name string) bool {
		_, isShared := b.Secrets[name]
		return isShared
	})
}
