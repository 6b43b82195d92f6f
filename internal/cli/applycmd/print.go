package applycmd

import (
	"slices"
	"strings"
	"sync"

	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/cli/session"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// print shows the changes. If the command waits for them, the summary of a new pool follows later, when its cost is known.
func (a applyResult) print(s *session.Session, waits bool) {
	if res := a.settings; res != nil {
		s.Print(render.SettingsText(s.Style, res, a.isDryRun))
		s.PrintWarnings(render.SettingsWarnings(res.GetSettings()))
		s.Print(render.OrdersText(res.GetCertificateHosts()) + httpsHint(res, a.isDryRun))
	}

	summaries := newSummaries(s, a)
	for _, res := range a.pools {
		s.Print(render.ApplyText(s.Style, res, a.isDryRun))
		if !waits {
			s.Print(summaries(res))
		}
		s.Print(render.NotesText(res))
		s.PrintWarnings(render.PoolWarnings(res.GetPool()))
		if a.isDryRun && (res.GetCreated() || len(res.GetChanges()) > 0) {
			s.Print(render.ForecastText(s.Style, res.GetForecast()) + render.OrdersText(res.GetCertificateHosts()))
		}
		for _, linked := range res.GetLinkedPools() {
			if _, isInFile := a.etags[linked]; res.GetGeneration() > 0 && !isInFile {
				s.Print("  linked pool " + output.PoolID(output.Sanitize(linked)) + " runs the same release\n")
			}
		}
	}
}

// newSummaries returns a function that summarizes a new pool in a brief view, and otherwise returns "". It reads the status at most once.
func newSummaries(s *session.Session, done applyResult) func(*doproxyv1.PoolChange) string {
	status := sync.OnceValue(func() *doproxyv1.GetStatusResponse {
		res, _ := s.Status(0) // the URL is not worth failing the command for
		if res != nil && done.settings != nil {
			res.Settings = done.settings.GetSettings() // a dry run has not stored them
		}
		return res
	})
	return func(res *doproxyv1.PoolChange) string {
		if !res.GetCreated() || !s.Style.Brief {
			return ""
		}
		return render.PoolSummary(s.Style, res.GetPool(), status())
	}
}

// printSites ends a deploy with the address to open. Piped output still ends with its result, which scripts read.
func printSites(s *session.Session, done applyResult) {
	if s.Format != "table" {
		return
	}
	status, _ := s.Status(1) // the URL is not worth failing the command for
	for _, res := range done.pools {
		s.Print(render.PoolSite(s.Style, "  ", res.GetPool(), status))
	}
}

// httpsHint says where to follow certificate orders after a change to ingress.https, because apply does not wait for them.
func httpsHint(res *doproxyv1.SettingsChange, dryRun bool) string {
	isHTTPS := func(c *doproxyv1.FieldChange) bool { return strings.HasPrefix(c.GetField(), "ingress.https") }
	https := res.GetSettings().GetIngress().GetHttps()
	ordersCertificates := https != nil && !https.GetCustomOnly()
	if dryRun || !ordersCertificates || !slices.ContainsFunc(res.GetChanges(), isHTTPS) {
		return ""
	}
	return "  certificates are ordered in the background: check `doproxy https`\n"
}
