package warning

import (
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/conflict"
	"github.com/doproxy/doproxy/internal/model/hostcert"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/internal/phrase"
)

// ForCertificates names the hosts whose certificate is replaced or taken away when a custom one is added or deleted.
func ForCertificates(before, after *inventory.State, now time.Time) []string {
	return lists.Map(certificateChanges(hostcert.New(before, now), hostcert.New(after, now)), conflict.Conflict.Text)
}

// hostCertificates returns what a change of pools or settings does to the hosts' certificates, and which hosts have none afterwards.
// standing are those that were so before.
func hostCertificates(before, after *inventory.State, now time.Time) (all, standing []conflict.Conflict) {
	if after.Settings == nil || after.Settings.Ingress.HTTPS == nil {
		return nil, nil // turning HTTPS off has its own warning
	}
	was := hostcert.New(before, now)
	is := hostcert.New(after, now)
	known := was.Problems()
	return append(certificateChanges(was, is), missingCertificates(after, is, known)...), missingCertificates(before, was, known)
}

func certificateChanges(before, after *hostcert.Table) (all []conflict.Conflict) {
	for _, change := range hostcert.Changes(before, after) {
		c := conflict.Conflict{
			Pool: change.Pool, Field: "ingress.https.names", Value: "the TLS certificate of " + strings.Join(change.Hosts, ", "),
			Message: change.Text(), IsDisruptive: change.To.Kind != hostcert.Automatic,
		}
		if change.To.Kind == hostcert.None {
			c.Message += ". To prevent this, list each name in ingress.https.names"
		}
		all = append(all, c)
	}
	return all
}

// missingCertificates names the hosts without a certificate. A problem needs confirmation unless it is known.
func missingCertificates(st *inventory.State, t *hostcert.Table, known map[string]hostcert.Problem) (all []conflict.Conflict) {
	for _, host := range hostcert.HeldRedirects(st) {
		all = append(all, conflict.Conflict{
			Pool: t.Pool(host), Field: "backend.redirect_hosts", Value: "the redirect of " + host,
			Message: "waits until " + t.Target(host) + " has its TLS certificate: see `doproxy https list`",
		})
	}

	problems := t.Problems()
	for host, problem := range lists.ByKey(problems) {
		if problem.Reason == hostcert.RedirectedEarly {
			all = append(all, conflict.Conflict{
				Pool: t.Pool(problem.From), Field: "backend.redirect_hosts", Value: host, IsDisruptive: known[host] != problem,
				Message: problem.Text() + ": serve both names in backend.hosts until `doproxy https list` shows the certificate",
			})
		}
	}

	skipped := st.SkippedSiteNames() // these have a note of their own
	others := map[string][]string{}  // by pool
	for _, host := range t.Uncovered() {
		if problem, found := problems[host]; found {
			all = append(all, conflict.Conflict{
				Pool: t.Pool(host), Field: "backend.hosts", Value: host, Message: problem.Text() + ": " + hostcert.Fix,
				IsDisruptive: known[host] != problem,
			})
		} else if skipped[host] == "" {
			others[t.Pool(host)] = append(others[t.Pool(host)], host)
		}
	}
	for pool, hosts := range lists.ByKey(others) {
		all = append(all, conflict.Conflict{
			Pool: pool, Field: "backend.hosts", Value: "no TLS certificate", Message: "covers " + phrase.ShortList(hosts) + ": " + hostcert.Fix,
		})
	}
	return all
}
