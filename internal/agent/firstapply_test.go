package agent_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/inventory"
)

// TestManyRoutesMoveTogether counts the transactions that move the hosts of new pools from a catch-all pool. Every node compiles all
// routes after each of them.
//
//test:tier full (slow)
func TestManyRoutesMoveTogether(t *testing.T) {
	for name, servers := range map[string]int{"shared server": 1, "ten servers": 10} {
		t.Run(name, func(t *testing.T) {
			withMembers(t, 2, func(e *existing) { checkMovesTogether(t, e, servers) })
		})
	}
}

func checkMovesTogether(t *testing.T, e *existing, servers int) {
	const pools = 120
	e.apply(0, "", "{name: web, members: {tag: app}, backend: {port: 8080, health_path: /health}}")
	for i := range servers {
		e.CreateServer(fmt.Sprint("site-", i), fmt.Sprint("site", i))
	}
	entries := make([]string, pools)
	for i := range entries {
		entries[i] = memberPool(fmt.Sprint("p", i), fmt.Sprint("tag: site", i%servers), "")
	}
	term := e.State().Leader

	e.Doproxy("apply", "-f", e.file("pools: ["+strings.Join(entries, ",\n")+"]"))

	state := e.State()
	moves := revisionsOfMoves(t, state, pools)
	if most := 4; len(moves) > most {
		t.Errorf("the routes moved in %d transactions, want at most %d", len(moves), most)
	}
	if state.Leader != term {
		t.Errorf("the term is %v, want still %v", state.Leader, term)
	}
}

// revisionsOfMoves returns the revisions at which the pools p0, p1 and so on got their routes.
func revisionsOfMoves(t *testing.T, state *inventory.State, pools int) map[inventory.Revision]bool {
	t.Helper()
	moves := map[inventory.Revision]bool{}
	for i := range pools {
		p := state.Pools.Get(fmt.Sprint("p", i))
		if len(p.PendingRoutes) > 0 {
			t.Errorf("the routes of %s are still pending", p.Name)
		}
		moves[p.Mod] = true
	}
	return moves
}
