//test:schedule quiet
//test:overlap (its tests wait for health checks and timeouts)
package haproxy_test

import (
	"os"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) {
	if plan := os.Getenv(crashVariable); plan != "" {
		runAgentThatCrashes(plan)
	}
	goleak.VerifyTestMain(m)
}
