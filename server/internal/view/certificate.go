package view

import (
	"cmp"
	"slices"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/certificates"
	catalog "github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/hostcert"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/condition"
)

// SiteCertificate describes a host's certificate, which may have no record yet.
func SiteCertificate(st *inventory.State, name string, hosts *hostcert.Table) *pb.SiteCertificate {
	c := cmp.Or(st.SiteCertificates.Get(name), &inventory.SiteCertificate{Name: name})
	if IsPreviousCA(st, c.OrderedFrom) { // the leader is about to do the same
		c = new(*c)
		c.ClearFailures()
	}
	directory := c.Directory
	if https := st.Settings.Ingress.HTTPS; (directory == "" || inventory.IsCustomDirectory(directory)) && https != nil {
		directory = https.Directory
	}
	m := &pb.SiteCertificate{
		Host: name, Authority: certificates.AuthorityName(directory), Served: c.IsServed, Ordering: c.Order != nil, Reason: c.Reason,
		IssueTime: api.Timestamp(c.Issued), ExpireTime: api.Timestamp(c.Ends), RetryTime: api.Timestamp(c.RetryAt),
		RenewalRequested: c.IsRenewalRequested() && c.Unwanted.IsZero(), RevocationPending: len(c.Revocations) > 0,
	}
	m.Unconfigured = !hosts.IsConfigured(name)
	if c.Custom {
		m.Custom, m.Authority = true, certificates.IssuerName(c.Chain)
	} else if !m.Unconfigured {
		m.RenewTime = api.Timestamp(c.RenewAt)
	}
	if served := hosts.OfCluster(name).Current; served.Name != name && hosts.IsConfigured(served.Name) {
		m.CoveredBy = served.Name
		if served.Kind == hostcert.Custom {
			m.Authority = certificates.IssuerName(served.Chain)
		}
	}
	m.Nodes = nodesWithCertificate(st, c)
	m.Reason = cmp.Or(m.Reason, reportedFailure(st, m))
	return m
}

func nodesWithCertificate(st *inventory.State, c *inventory.SiteCertificate) (names []string) {
	for node := range st.Nodes.Values() {
		if c.Chain != "" && node.HasCertificate(c.Name, c.Number) {
			names = append(names, api.NodeName(node.Name))
		}
	}
	slices.Sort(names)
	return names
}

// reportedFailure returns what the leader reports about a certificate's order or revocation, or "".
func reportedFailure(st *inventory.State, m *pb.SiteCertificate) string {
	// The self-signed fallback is not a failure: it is also served while an order is queued. The record knows better than
	// the report whether an order has failed.
	found := slices.DeleteFunc(condition.OfCertificate(st, m.Host), func(c inventory.Condition) bool {
		return c.Type == catalog.HTTPSSelfSigned || c.Type == catalog.HTTPSRefused
	})
	if m.Unconfigured { // it has no order, so only its revocation can fail
		found = slices.DeleteFunc(found, func(c inventory.Condition) bool { return c.Type != catalog.HTTPSRevocationFailed })
	}
	if len(found) == 0 {
		return ""
	}
	return found[0].Message
}

// ConfiguredCA returns the directory of the CA from which certificates are ordered, or "" if none are.
func ConfiguredCA(st *inventory.State) string {
	https := st.Settings.Ingress.HTTPS
	if https == nil || https.CustomOnly {
		return ""
	}
	return cmp.Or(https.Directory, inventory.LetsEncrypt)
}

// IsPreviousCA reports whether the settings have replaced the CA of a directory. An empty directory is unknown.
func IsPreviousCA(st *inventory.State, directory string) bool {
	if directory == "" || inventory.IsCustomDirectory(directory) {
		return false
	}
	return directory != cmp.Or(ConfiguredCA(st), directory)
}

// NamesAwaitingDNS returns the names that the leader has found not to resolve to the load balancers, sorted. A name with a DNS challenge
// waits for its domain instead, which says nothing about its records.
func NamesAwaitingDNS(st *inventory.State) (names []string) {
	if st.Report == nil {
		return nil
	}
	for _, c := range st.Report.Conditions {
		name := c.Parameters[catalog.ParameterHost]
		if c.Type == catalog.HTTPSElsewhere && !st.Settings.Ingress.HTTPS.UsesDNSChallenge(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
