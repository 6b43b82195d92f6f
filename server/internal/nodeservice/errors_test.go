package nodeservice

import (
	"strings"
	"testing"

	"github.com/doproxy/doproxy/inventory"
)

func TestRestartErrorsNameTheRequester(t *testing.T) {
	for identity, want := range map[string]string{"token:ci": "requested by token:ci", "": "requested by an unknown caller"} {
		rolling := &inventory.RollingRestart{Cause: &inventory.Cause{Identity: identity}, Steps: []inventory.RestartStep{{Node: "lb-1"}}}
		for _, err := range []error{restartInProgress(inventory.NewState(), &inventory.Member{Name: "lb-1", Restarter: identity}), rollingRestartInProgress(rolling)} {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%q does not contain %q", err, want)
			}
		}
	}
}
