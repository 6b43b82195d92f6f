package render

import (
	"testing"

	"github.com/doproxy/doproxy/internal/cli/output"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func TestEvidenceText(t *testing.T) {
	for _, test := range []struct{ verdict, basis, want string }{
		{"passed", "clients", "Verified by clients: the counts.\n"},
		{"passed", "probes-4xx", "Checked only by probes: the counts.\n"},
		{"passed", "of a later version", "Verified: the counts.\n"},
		{"inconclusive", "clients", ""},
	} {
		got := EvidenceText(output.Style{}, &doproxyv1.Evidence{Verdict: test.verdict, Basis: test.basis, Message: "the counts"})
		if got != test.want {
			t.Errorf("%s by %s: got %q, want %q", test.verdict, test.basis, got, test.want)
		}
	}
}
