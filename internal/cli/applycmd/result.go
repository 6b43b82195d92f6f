package applycmd

import (
	"cmp"
	"slices"

	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// applyResult holds the changes of an apply or its dry run.
type applyResult struct {
	settings *doproxyv1.SettingsChange // nil if the file has no settings
	pools    []*doproxyv1.PoolChange
	etags    map[string]string // before the change, by objectName
	isDryRun bool
	// operation is empty after a dry run.
	operation string
	// evidence is filled in by the wait, which has a copy of the result. It is nil if nothing was sent.
	evidence *[]*doproxyv1.Evidence
}

// newApplyResult collects the responses, by objectName, in the order of their requests.
func newApplyResult(reqs []*doproxyv1.ApplyRequest, responses map[string]*doproxyv1.ApplyResponse, isDryRun bool) applyResult {
	done := applyResult{etags: map[string]string{}, isDryRun: isDryRun, evidence: new([]*doproxyv1.Evidence)}
	for _, req := range reqs {
		name := objectName(req)
		response := responses[name]
		if response == nil {
			continue
		}

		done.etags[name] = response.GetPreviousEtag()
		done.operation = cmp.Or(done.operation, response.GetOperation())
		if response.GetSettings() != nil {
			done.settings = response.GetSettings()
		} else {
			done.pools = append(done.pools, response.GetPool())
		}
	}
	return done
}

// hasChanges reports whether any pool or setting changed.
func (a applyResult) hasChanges() bool {
	return slices.ContainsFunc(a.pools, change.IsChanged) || len(a.settings.GetChanges()) > 0
}

// isDisruptive reports whether any warning requires confirmation.
func (a applyResult) isDisruptive() bool {
	return slices.ContainsFunc(a.settings.GetSettings().GetWarnings(), (*doproxyv1.SettingsWarning).GetDisruptive) ||
		slices.ContainsFunc(a.pools, func(p *doproxyv1.PoolChange) bool {
			return slices.ContainsFunc(p.GetPool().GetWarnings(), (*doproxyv1.PoolWarning).GetDisruptive)
		})
}

// showJSON prints the result if the output is JSON. Otherwise it has been shown already.
func (a applyResult) showJSON(s *session.Session, dryRun bool) error {
	if s.Format != "json" {
		return nil
	}
	return output.WriteJSON(s.Out, struct {
		DryRun   bool `json:"dry_run"`
		Applied  any  `json:"applied"`
		Settings any  `json:"settings"`
		Evidence any  `json:"evidence"`
	}{dryRun, output.ProtoList(a.pools), output.OrNull(a.settings), output.ProtoList(*cmp.Or(a.evidence, new([]*doproxyv1.Evidence)))})
}
