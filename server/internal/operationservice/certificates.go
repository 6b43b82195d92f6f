package operationservice

import (
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/certificates"
	catalog "github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/hostcert"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/condition"
	"github.com/doproxy/doproxy/server/internal/scope"
	"github.com/doproxy/doproxy/server/internal/view"
)

// rejectionGrace is how long a node must report an error for a custom certificate. The first report may be about the previous one.
const rejectionGrace = 10 * time.Second

// certificateWaits returns the waits of a host that is configured, or whose certificate an operator has changed.
func (s *Service) certificateWaits(ctx context.Context, host string) (waits, error) {
	st, err := s.Store.State()
	if err != nil {
		return nil, err
	}
	exists := slices.Contains(st.SiteNames(), host) || hasRenewalRequest(st, host)
	if !exists || !scope.SeesCertificate(ctx, st, host) {
		return nil, &api.Error{Code: codes.NotFound, Reason: api.ReasonCertificateNotFound, Missing: []string{"siteCertificates/" + host},
			Message: fmt.Sprintf("no certificate is ordered for %q: see `doproxy https list`, or add the name to ingress.https.names", host)}
	}
	return waits{&certificateWait{host: host, tables: hostcert.New}}, nil
}

// certificateWait waits until all nodes have a host's certificate.
type certificateWait struct {
	host   string
	tables func(*inventory.State, time.Time) *hostcert.Table // hostcert.New, or a cache of it
	failAt time.Time                                         // zero while no node reports an error
}

func (w *certificateWait) evaluate(st *inventory.State, _ status, now time.Time) status {
	hosts := w.tables(st, now)
	c := view.SiteCertificate(st, w.host, hosts)
	m := &pb.Operation{Target: "siteCertificates/" + w.host, Title: "Getting a certificate for " + w.host,
		State: pb.Operation_STATE_RUNNING, Conditions: api.ConditionsToProto(condition.OfCertificate(st, ""))}
	stored := st.SiteCertificates.Get(w.host)
	if hostcert.IsRetired(stored) && !hosts.IsOrdered(w.host) {
		return status{op: m, err: awaitDependents(m, st, hosts, w.host)}
	}
	if stored.IsCustom() || stored.IsTombstone() && (c.CoveredBy != "" || !hosts.IsConfigured(w.host)) {
		isRejected, err := awaitCustomChange(m, st, stored, now)
		switch {
		case !isRejected:
			w.failAt = time.Time{}
		case w.failAt.IsZero():
			w.failAt = now.Add(rejectionGrace)
		case !now.Before(w.failAt):
			err = api.OperationStopped(m.Target, "the certificate of "+w.host+" is stored, but "+m.Message,
				"replace it with `doproxy https add`; until then, the node serves the last one that it accepted")
		}
		return status{op: m, next: w.failAt, err: err}
	}
	return status{op: m, err: awaitOrder(m, st, c, now)}
}

// awaitOrder describes the order of an automatic certificate. It fails if the order cannot proceed.
func awaitOrder(m *pb.Operation, st *inventory.State, c *pb.SiteCertificate, now time.Time) error {
	host := c.Host
	stored := st.SiteCertificates.Get(host)
	isRequested := hasRenewalRequest(st, host)
	authority := certificates.AuthorityName(view.ConfiguredCA(st))
	current := currentCertificate(st, host)
	switch {
	case c.Unconfigured && !isRequested:
		return &api.Error{Code: codes.Aborted, Reason: api.ReasonOverridden, Subject: m.Target,
			Message: "the certificate for " + host + " is no longer configured"}
	case c.Ordering:
		m.Message = "ordered from " + authority
	case c.Reason != "" && !isReplacingExpiring(st, stored, now):
		m.Message = "no order is in progress"
		return certificateStopped(st, host, c.Reason)
	case c.CoveredBy == "" && c.IssueTime == nil, c.RenewalRequested, view.IsPreviousCA(st, current.Directory):
		m.Message = "waiting to order from " + authority
	case c.CoveredBy == "" && !c.Served, c.RenewTime != nil && len(c.Nodes) < runningNodes(st):
		m.Message = fmt.Sprintf("issued, on %d of %d nodes", len(c.Nodes), st.Nodes.Len())
	case c.RevocationPending:
		m.Message = "revoking the previous certificate"
	default:
		m.State = pb.Operation_STATE_SUCCEEDED
	}
	return nil
}

// awaitDependents describes the removal of a custom certificate that hosts still need. It fails if one of their orders cannot proceed.
func awaitDependents(m *pb.Operation, st *inventory.State, hosts *hostcert.Table, name string) error {
	m.Title = "Removing the custom certificate of " + name
	for _, host := range hosts.Dependents(name) {
		m.Message = "waiting for the certificate of " + host
		ordered := hosts.Of(host).Planned.Name
		if c := view.SiteCertificate(st, ordered, hosts); c.Reason != "" && !c.Ordering {
			return certificateStopped(st, ordered, c.Reason)
		}
	}
	return nil
}

// certificateStopped returns the error for a host that gets no certificate for a reason.
func certificateStopped(st *inventory.State, host, reason string) error {
	target := "siteCertificates/" + host
	stored := st.SiteCertificates.Get(host)
	if isFromCA := stored != nil && stored.Reason == reason; isFromCA && stored.IsRateLimited {
		return api.WithOutcome(api.OperationStopped(target, reason, "the order is retried automatically when the CA's rate limit ends"),
			api.OutcomeTemporaryLimit)
	}

	fix := "see `doproxy https`"
	if found := condition.OfCertificate(st, host); len(found) > 0 && found[0].Fix != "" {
		fix = found[0].Fix
	}
	return api.OperationStopped(target, reason, fix)
}

// currentCertificate returns the record that the leader renews for a host: its own, or that of its wildcard. It is empty if there is none.
func currentCertificate(st *inventory.State, host string) *inventory.SiteCertificate {
	for _, name := range []string{host, hostcert.Wildcard(host)} {
		if c := st.SiteCertificates.Get(name); c.HasHadCertificate() && c.Unwanted.IsZero() {
			return c
		}
	}
	return &inventory.SiteCertificate{}
}

// isReplacingExpiring reports whether the only problem is the expiry of a certificate that is being replaced on request, or just was.
func isReplacingExpiring(st *inventory.State, c *inventory.SiteCertificate, now time.Time) bool {
	if c == nil || c.Reason != "" && !view.IsPreviousCA(st, c.OrderedFrom) {
		return false
	}
	isRequested := c.IsRenewalRequested() || view.IsPreviousCA(st, c.Directory)
	if !isRequested && !now.Before(c.RenewAt) {
		return false
	}
	return !slices.ContainsFunc(condition.OfCertificate(st, c.Name), func(found inventory.Condition) bool {
		return found.Type != catalog.HTTPSEnding && found.Type != catalog.HTTPSRefused // the record has no rejection
	})
}

// hasRenewalRequest reports whether an operator has ever requested a renewal, a revocation or a removal for a host.
func hasRenewalRequest(st *inventory.State, host string) bool {
	c := st.SiteCertificates.Get(host)
	return c != nil && c.RenewNumber != 0 || c.IsTombstone()
}

// runningNodes counts the nodes whose HAProxy runs.
func runningNodes(st *inventory.State) (count int) {
	for n := range st.Nodes.Values() {
		if n.HAProxy == "running" {
			count++
		}
	}
	return count
}

// awaitCustomChange completes m when all running nodes have loaded a custom certificate, or removed it. If it isRejected by a node,
// the message says why.
func awaitCustomChange(m *pb.Operation, st *inventory.State, c *inventory.SiteCertificate, now time.Time) (isRejected bool, err error) {
	m.Title, m.Conditions = "Updating the custom certificate of "+c.Name, nil
	if c.Custom && !c.IsValid(now) {
		return false, api.OperationStopped(m.Target, "the custom certificate of "+c.Name+" has expired or is lost",
			"replace it with `doproxy https add`")
	}
	done := 0
	for n := range st.Nodes.Values() {
		if n.HAProxy != "running" {
			continue
		}
		if reason := n.CertificateErrors[c.Name]; reason != "" {
			m.Message = n.Name + " cannot load it: " + reason
			return true, nil
		}
		if n.HasCertificate(c.Name, c.Number) {
			done++
		}
	}
	if done < runningNodes(st) || c.Custom && !c.IsServed {
		m.Message = fmt.Sprintf("done on %d of %d nodes", done, runningNodes(st))
	} else {
		m.State = pb.Operation_STATE_SUCCEEDED
	}
	return false, nil
}
