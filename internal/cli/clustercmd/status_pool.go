package clustercmd

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/cli/session"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// runPoolStatus is `status POOL`.
func runPoolStatus(s *session.Session, cmd *cobra.Command, pool string, follow bool) error {
	if cmd.Flags().Changed("events") {
		return clierr.Usagef("--events applies to the whole cluster: for one pool, run `doproxy events %s`", output.PoolID(pool))
	}
	q := statusQuery{pool: output.PoolName(pool), isPoolOnly: true}
	layout := func(st output.Style, r statusReport) []string {
		text := render.PoolStatus(st, s.Options.Now(), r.pool, r.droplets, s.Format == "table")
		if s.Format == "table" {
			text = output.JoinParagraphs(render.PoolSite(st, "", r.pool, r.status), text, keptLogHint(st, r.pool))
		}
		return strings.Split(strings.TrimSuffix(text, "\n"), "\n")
	}
	if follow {
		return watchStatus(s, q, layout)
	}
	return showStatus(s, q, layout)
}

// keptLogHint says where the log of a failed start is, if the pool has one.
func keptLogHint(st output.Style, p *doproxyv1.Pool) string {
	if len(p.GetStartFailure().GetLog()) == 0 {
		return ""
	}
	return st.Text("Log of the last failure: doproxy logs " + output.Sanitize(output.PoolID(p.GetName())) + " --app")
}

// fetchPool needs nothing about the cluster, so that it works with a token that is limited to the pool.
func (q statusQuery) fetchPool(s *session.Session) (r statusReport, err error) {
	if r.pool, err = s.Pool(q.pool, false); err != nil {
		return r, err
	}
	if s.Format == "table" {
		r.status, _ = s.Status(1) // the URL is not worth failing the command for
	}
	list, err := s.Droplets(q.pool)
	r.droplets = append(list.GetDroplets(), list.GetMembers()...)
	return r, err
}
