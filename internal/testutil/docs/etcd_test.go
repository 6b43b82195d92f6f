package docs_test

import (
	"strings"
	"testing"
)

// A full etcd stays read-only after a defragmentation or a higher quota, until its alarm is disarmed. The release tests run those steps.
func TestFullEtcdLeadsToTheTestedSteps(t *testing.T) {
	const want = "(troubleshooting.md#the-store-is-read-only)"
	_, limits, _ := strings.Cut(readPage(t, "docs/etcd.md"), "\n## Limits\n")
	limits, _, _ = strings.Cut(limits, "\n## ")
	if !strings.Contains(limits, want) {
		t.Errorf("got these limits of a launched etcd, want the link %s in them:\n%s", want, limits)
	}
}
