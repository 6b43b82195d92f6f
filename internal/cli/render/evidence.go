package render

import (
	"cmp"
	"time"

	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// verifiedBy begins the sentence about a verified change. The message of declared checks names them itself.
var verifiedBy = map[inventory.Basis]string{
	inventory.BasisClients:      "Verified by clients",
	inventory.BasisProbes:       "Verified by probes",
	inventory.BasisClientErrors: "Checked only by probes",
	inventory.BasisRunning:      "Checked only for exits",
	inventory.BasisHealthChecks: "Checked only by health checks",
}

// EvidenceText returns a sentence with the basis and the counts of a change that has passed, and otherwise "". e may be nil.
func EvidenceText(st output.Style, e *doproxyv1.Evidence) string {
	if e.GetVerdict() != verdictPassed {
		return ""
	}
	basis := inventory.Basis(e.GetBasis())
	text := st.Wrap(cmp.Or(verifiedBy[basis], "Verified") + ": " + output.Sanitize(e.GetMessage()) + ".")
	if basis == inventory.BasisClientErrors {
		text = st.Yellow(text)
	}
	return text + "\n"
}

// WithEvidence adds EvidenceText to a result. In a pipe it comes first, because scripts read the result from the last lines.
func WithEvidence(st output.Style, result string, e *doproxyv1.Evidence) string {
	if st.Terminal {
		return result + EvidenceText(st, e)
	}
	return EvidenceText(st, e) + result
}

// Waiting returns a clause that says what the operation waits for and for how long, or "".
func (v OperationView) Waiting(now time.Time) string {
	return view.WaitText(v.GetWait(), now)
}

// WaitID identifies the operation's wait, whatever the counts in its message are.
func (v OperationView) WaitID() string {
	return v.GetTarget() + " " + v.GetWait().GetReason() + " " + view.Stamp(v.GetWait().GetEndTime())
}
