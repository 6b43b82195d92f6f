package view

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/internal/apierror"
)

// nothingToUndo explains why a rollback has no target, and lists the generations to choose from.
func nothingToUndo(st *inventory.State, p *inventory.Pool, history []*inventory.Generation, why string) error {
	message := fmt.Sprintf("there is nothing to undo in pool %s: %s", p.Name, why)
	source := p.Template.Source()
	if source != "" { // only changes of the pool's own settings are offered
		message += fmt.Sprintf("; it takes its release from pool %s, so to roll that back, run this command on %[1]s", source)
		history = slices.DeleteFunc(history, func(g *inventory.Generation) bool {
			return g.Template.Source() != source || release.LeavesSource(p, g)
		})
	}

	hasAlternative := slices.ContainsFunc(st.PoolGenerations(p.Name), func(g *inventory.Generation) bool {
		return !g.Template.Equals(&p.Template) && !release.UndoesOnlySecrets(p, g)
	})
	others := slices.DeleteFunc(history, func(g *inventory.Generation) bool { return !release.IsWorthOffering(st, p, g) })
	if len(others) > 0 {
		message += fmt.Sprintf("; to roll back to another template, name its generation (doproxy rollback %[2]s --to N): %[1]s",
			generationNumbers(others), p.Name)
	} else if hasAlternative && source == "" {
		message += fmt.Sprintf("; use --to N to select a generation from `doproxy rollout history %s`", p.Name)
	}
	return apierror.RolloutPrecondition(api.ReasonNothingToUndo, p.Name, message)
}

// GenerationNotFound reports a number that is not in a pool's history.
func GenerationNotFound(pool string, number int64, history []*inventory.Generation) error {
	return &api.Error{Code: codes.NotFound, Reason: api.ReasonGenerationNotFound, Claim: api.NothingChanged,
		Missing: []string{api.GenerationName(pool, number)}, Metadata: map[string]string{"pool": pool},
		Message: fmt.Sprintf("generation %d is not in the history: pool %s has %s (doproxy rollout history %[2]s)",
			number, pool, cmp.Or(generationNumbers(history), "only 1"))}
}

func generationNumbers(history []*inventory.Generation) string {
	var numbers []string
	for _, g := range history {
		numbers = append(numbers, fmt.Sprint(g.Number))
	}
	return strings.Join(numbers, ", ")
}
