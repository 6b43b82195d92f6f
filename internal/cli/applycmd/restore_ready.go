package applycmd

import (
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/inventory"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const retryTakeOver = "see `doproxy status`, and then run this command again"

// checkReady fails if clients would be worse off in this cluster than in the original.
func (t *takeOver) checkReady(s *session.Session, pools []*doproxyv1.PoolChange) error {
	if err := checkServing(s, pools); err != nil {
		return err
	}
	here, err := s.Status(1)
	if err != nil {
		return progress.WaitError(s, err, progress.StatusHint)
	}
	if err := checkResponses(s, here, pools); err != nil {
		return err
	}
	return t.checkCertificates(s, here)
}

// checkServing fails for a pool without a healthy droplet. The wait for pools accepts one that is paused.
func checkServing(s *session.Session, pools []*doproxyv1.PoolChange) error {
	for _, change := range pools {
		p, err := s.Pool(change.GetPool().GetName(), false)
		if err != nil {
			return progress.WaitError(s, err, progress.StatusHint)
		}
		if p.GetDesired() > 0 && p.GetServing() <= p.GetUnhealthy() {
			return s.Fail(fmt.Errorf("pool %s does not serve, so nothing was taken over", output.Sanitize(output.PoolID(p.GetName()))),
				retryTakeOver)
		}
	}
	return nil
}

// checkResponses fails for a pool that passes its health check, but fails requests.
func checkResponses(s *session.Session, here *doproxyv1.GetStatusResponse, pools []*doproxyv1.PoolChange) error {
	problems := requestErrors(here, pools)
	if len(problems) == 0 {
		return nil
	}
	return s.Fail(fmt.Errorf("in pool %s, %s, so nothing was taken over", output.Sanitize(output.PoolID(problems[0].GetPool())),
		output.Sanitize(problems[0].GetMessage())), retryTakeOver)
}

// requestErrors returns the problems of those pools that fail requests.
func requestErrors(status *doproxyv1.GetStatusResponse, pools []*doproxyv1.PoolChange) (found []*doproxyv1.Condition) {
	for _, problem := range status.GetHealth().GetProblems() {
		isRestored := slices.ContainsFunc(pools, func(c *doproxyv1.PoolChange) bool { return c.GetPool().GetName() == problem.GetPool() })
		if isRestored && problem.GetType() == string(inventory.EventPoolErrors) {
			found = append(found, problem)
		}
	}
	return found
}

// checkCertificates fails if HTTPS clients of a running original would get a self-signed certificate. A CA validates most names only
// after they have moved. If the original is down, that gap is no loss.
func (t *takeOver) checkCertificates(s *session.Session, here *doproxyv1.GetStatusResponse) error {
	https := t.wanted.GetIngress().GetHttps()
	hasOriginalsCertificates := t.backup.Certificates != nil || t.isOwnBackup
	if https == nil || hasOriginalsCertificates || len(sharedSettings(t.wanted)) == 0 {
		return nil
	}
	res, err := s.ListSiteCertificates(s.Ctx, &doproxyv1.ListSiteCertificatesRequest{})
	if err != nil {
		return progress.WaitError(s, err, progress.StatusHint)
	}

	var hosts []string
	for _, c := range res.GetCertificates() {
		isNeeded := c.GetSkipReason() == "" || https.GetCustomOnly()
		isCovered := c.GetIssueTime() != nil || c.GetCoveredBy() != "" || c.GetFile() != ""
		if isNeeded && !isCovered && !c.GetUnconfigured() {
			hosts = append(hosts, c.GetHost())
		}
	}
	if len(hosts) == 0 || findOriginal(s, t.backup, here) == "" {
		return nil
	}
	names := output.Sanitize(output.ShortList(hosts))
	return s.Fail(fmt.Errorf("this cluster has no TLS certificate for %s, so nothing was taken over", names),
		"run `doproxy backup --secrets` in the original cluster, and take over with that file",
		"to accept certificate errors until new ones are issued, shut the original down first")
}
