package warning

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// ForOverriddenEnv names the variables of env that have no effect, because a secret has the same name.
func ForOverriddenEnv(p *inventory.Pool) []*pb.PoolWarning {
	c := p.Template.Container
	if c == nil || c.From != "" { // a linked pool's variables are those of its source, which gets the warning
		return nil
	}

	var names []string
	for _, name := range slices.Sorted(maps.Keys(c.Env)) {
		if _, isSecret := c.Secrets[name]; isSecret {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return nil
	}

	return []*pb.PoolWarning{{Field: "template.container.env", Message: fmt.Sprintf(
		"a secret overrides %s. For env to take effect, run `doproxy secret delete %s %s`",
		strings.Join(names, ", "), p.Name, strings.Join(names, " "))}}
}

// ForNewlyOverriddenEnv is ForOverriddenEnv unless the pool had the same warning before. before may be nil.
func ForNewlyOverriddenEnv(before, next *inventory.Pool) []*pb.PoolWarning {
	all := ForOverriddenEnv(next)
	isSame := func(a, b *pb.PoolWarning) bool { return proto.Equal(a, b) }
	if before != nil && slices.EqualFunc(ForOverriddenEnv(before), all, isSame) {
		return nil
	}
	return all
}

// ForLowerMin warns when a lower min leaves a pool without autoscaling at its size. before is nil for a new pool. hourlyCost returns
// that of next, or zero if it is unknown.
func ForLowerMin(before, next *inventory.Pool, hourlyCost func() inventory.MicroDollars) []*pb.PoolWarning {
	if before == nil || next.Min >= before.Min || next.Autoscaling.ChangesSize() {
		return nil
	}
	if next.Desired != before.Desired || next.Desired <= next.Min {
		return nil
	}

	size := prose.Count(next.Desired, "droplet")
	if cost := hourlyCost(); cost > 0 {
		size += fmt.Sprintf(", at %s an hour", cost)
	}
	return []*pb.PoolWarning{{Field: "min", Message: fmt.Sprintf(
		"without autoscaling the pool keeps its %s. To shrink it, run `doproxy scale %s %d`", size, next.Name, next.Min)}}
}
