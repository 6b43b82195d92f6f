package agent

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/node"
)

// expiryInterval is the time between two looks at the certificates that people bring.
const expiryInterval = time.Minute

// ownedCertificate is a certificate that somebody else renews.
type ownedCertificate struct {
	setting string // that names it
	name    string // its file, or the pool that has it
	haproxy.Validity
}

// watchExpiry reports the certificates that people bring and that end soon.
func (a *agent) watchExpiry(ctx context.Context, reporter *node.Reporter) error {
	for {
		all := a.ownedCertificates()
		a.metrics.certificates.Reset()
		var conditions []inventory.Condition
		for _, c := range all {
			a.metrics.certificates.WithLabelValues(c.setting, c.name).Set(float64(c.Ends.Unix()))
			// That of a pool is the leader's to report: every node has it.
			if c.IsEnding(a.o.Now()) && (c.setting != settingBackendTLS || a.mirror.State().Leader.Name == a.cfg.Node) {
				conditions = append(conditions, c.condition(a.cfg.Node, a.o.Now()))
			}
		}
		for c := range a.mirror.State().SiteCertificates.Values() { // the leader reports what is wrong with those
			if c.Chain != "" {
				a.metrics.certificates.WithLabelValues(settingHTTPS, c.Name).Set(float64(c.Ends.Unix()))
			}
		}
		if !reflect.DeepEqual(conditions, reporter.Conditions(node.SourceCertificates)) {
			reporter.SetConditions(node.SourceCertificates, conditions...)
		}
		if err := timing.Sleep(ctx, expiryInterval); err != nil {
			return err
		}
	}
}

const (
	settingBackendTLS = "backend.tls"
	settingHTTPS      = "ingress.https"
	settingEtcdCert   = "etcd.cert_file"
	settingEtcdCA     = "etcd.ca_file"
)

// ownedCertificates returns the certificates of this node's files and of the pools' authorities that can be read.
func (a *agent) ownedCertificates() (all []ownedCertificate) {
	add := func(setting string, files ...string) {
		files = slices.DeleteFunc(files, func(file string) bool { return file == "" })
		found := haproxy.Validities(a.cfg.HAProxy.CheckSocket, files...)
		for _, file := range slices.Sorted(maps.Keys(found)) {
			all = append(all, ownedCertificate{setting, file, found[file]})
		}
	}
	var shown []string
	for _, bind := range a.cfg.HAProxy.Binds {
		shown = append(shown, bind.Certificate)
	}
	add("haproxy.certificate", shown...)
	if tls := a.cfg.API.TLS; tls != nil {
		add("api.tls", tls.CertFile, tls.ClientCAFile)
	}
	all = append(all, a.etcdCertificates()...)
	for _, p := range a.mirror.State().SortedPools() {
		if p.Backend.TLS == nil {
			continue
		}
		if v, ok := haproxy.FirstEnd([]byte(p.Backend.TLS.CA)); ok {
			all = append(all, ownedCertificate{settingBackendTLS, "pool " + p.Name, v})
		}
	}
	return all
}

// etcdCertificates returns those that new connections use. A renewed file does not count until it loads, together with its key.
func (a *agent) etcdCertificates() (all []ownedCertificate) {
	store := a.etcdStore()
	if store == nil {
		return nil
	}
	inUse := store.TLSState()
	if v, ok := haproxy.FirstEnd(inUse.Cert); ok {
		all = append(all, ownedCertificate{settingEtcdCert, a.cfg.Etcd.CertFile, v})
	}
	if v, ok := haproxy.FirstEnd(inUse.CA); ok {
		all = append(all, ownedCertificate{settingEtcdCA, a.cfg.Etcd.CAFile, v})
	}
	return all
}

func (c *ownedCertificate) condition(name string, now time.Time) inventory.Condition {
	verb := " expires on "
	if !now.Before(c.Ends) {
		verb = " expired on "
	}
	fix := "replace the file with a renewed certificate: it is reloaded automatically"
	switch c.setting {
	case settingBackendTLS:
		fix = "add the new CA certificate to the pool's backend.tls with `doproxy apply`"
	case settingEtcdCA:
		fix = "add the new CA certificate to the file, and remove this one once no etcd member uses it: it is reloaded automatically"
	}
	return inventory.Condition{
		Key: string(condition.CertificateEnding) + " " + c.setting + " " + c.name, Type: condition.CertificateEnding, Node: name,
		Since:   c.Ends.Add(-c.Notice()).Truncate(time.Millisecond),
		Message: "the certificate of " + c.setting + " in " + c.name + verb + c.Ends.Format(time.DateOnly), Fix: fix,
	}
}

func newCertificateMetric(registry *prometheus.Registry) *prometheus.GaugeVec {
	ends := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "doproxy_certificate_expiry_timestamp_seconds", Help: "Expiry time of a certificate, as a Unix timestamp.",
	}, []string{"setting", "name"})
	registry.MustRegister(ends)
	return ends
}
