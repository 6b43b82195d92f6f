//test:schedule quiet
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
