package inventorytest

import (
	"maps"
	"regexp"
	"slices"
	"testing"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// command matches what a person is to type.
var command = regexp.MustCompile("`|\\bdoproxy(-[a-z-]+)? [a-z-]")

// CheckParameters fails the test if an event or a condition has other parameters than the
// documentation of its type lists.
func CheckParameters(t testing.TB, kind inventory.EventType, parameters map[string]string) {
	t.Helper()
	documented := condition.Of(kind).Parameters
	if names := slices.Sorted(maps.Keys(parameters)); !slices.Equal(names, documented) {
		t.Errorf("%s has the parameters %q, and the catalog lists %q", kind, names, documented)
	}
}

// CheckMessage fails the test if a message says which command to run. That belongs in the Fix
// of an event or a condition, where programs find it and people see it once.
func CheckMessage(t testing.TB, kind inventory.EventType, message string) {
	t.Helper()
	if found := command.FindString(message); found != "" {
		t.Errorf("the message of %s has a command, which belongs in its fix: %s", kind, message)
	}
}
