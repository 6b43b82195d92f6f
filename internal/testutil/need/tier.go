package need

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// TierVariable is the environment variable in which runtests names the tier that it runs. A plain `go test` has none.
const TierVariable = "DOPROXY_TEST_TIER"

// CoreProgramsVariable is the environment variable in which the Makefile lists the programs that `make test` provides.
const CoreProgramsVariable = "DOPROXY_CORE_PROGRAMS"

// FullTier fails a test of the core tier that asks for something which `make test` does not provide. Otherwise such a test would pass
// on its author's machine, and fail or skip on a newcomer's.
func FullTier(tb testing.TB, what string) {
	tb.Helper()
	if os.Getenv(TierVariable) == "core" {
		tb.Fatalf("this test needs %s, which the core tier lacks: put `//test:tier full (%s)` above it", what, what)
	}
}

// checkTier fails a test of the core tier that asks for a program of another tier.
func checkTier(tb testing.TB, program string) {
	tb.Helper()
	core := strings.Fields(os.Getenv(CoreProgramsVariable))
	if !slices.Contains(core, program) {
		FullTier(tb, program)
	}
}

// Root skips a test unless root runs it.
func Root(tb testing.TB, purpose string) {
	tb.Helper()
	FullTier(tb, "root")
	if os.Geteuid() != 0 {
		tb.Skipf("only root can %s", purpose)
	}
}
