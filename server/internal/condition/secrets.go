package condition

import (
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/withdrawn"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/internal/phrase"
)

// revertedSecrets returns a condition while a pool has secrets whose unfinished rotation a rollback has undone.
func revertedSecrets(p *inventory.Pool) []inventory.Condition {
	if !release.CanShare(&p.Template) { // a linked pool's secrets are set in its source
		return nil
	}
	names := slices.DeleteFunc(slices.Clone(p.RevertedSecrets), func(name string) bool { return p.Template.Container.Secrets[name] == "" })
	if len(names) == 0 {
		return nil
	}
	return []inventory.Condition{ofPool(condition.SecretsReverted, p.Name, time.Time{},
		"a rollback brought back an earlier version of "+nameSecrets(names),
		"run `doproxy secret set "+p.Name+" "+strings.Join(names, " ")+"`, even to keep the current value, or `doproxy secret delete`")}
}

// describeSecretChange returns the secrets that a generation has changed, or "" if it has changed anything else.
func describeSecretChange(st *inventory.State, g *inventory.Generation) string {
	previous := st.Generation(g.Pool, g.Number-1)
	if previous == nil || previous.Completed.IsZero() { // an unfinished release rolls out together with g
		return ""
	}
	names := withdrawn.ChangedSecrets(previous.Template.Container, g.Template.Container)
	if len(names) == 0 || !release.ChangesOnlySecrets(&previous.Template, g.Template) {
		return ""
	}
	return nameSecrets(names)
}

func nameSecrets(names []string) string {
	if len(names) == 1 {
		return "secret " + names[0]
	}
	return "secrets " + phrase.ShortList(names)
}
