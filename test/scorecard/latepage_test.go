package scorecard

import (
	"fmt"
	"net/http"
	"testing"
	"time"
)

// The requests that the rejected droplets still hold fail after the rollback, and stay in the nodes' reports for some seconds more.
func TestOutageThatARollbackHasEndedDoesNotPage(t *testing.T) {
	slowErrors := &Situation{
		Name: "pages give 500 after 10 s", IsBad: true,
		New: App{Rules: []Rule{{Takes: 10 * time.Second, Status: http.StatusInternalServerError}}},
	}
	for _, seed := range []uint64{1, 2, 3, 4, 5, 6} {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			if got := check(t, Run{Situation: slowErrors, Kind: Deploy, Rate: 1, Seed: seed}).Pages; got != 0 {
				t.Errorf("got %d pages, want none", got)
			}
		})
	}
}
