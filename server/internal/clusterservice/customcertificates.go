package clusterservice

import (
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/keyring/pki"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/hostcert"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/safeguard"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/phrase"
	"github.com/doproxy/doproxy/server/internal/txn"
	"github.com/doproxy/doproxy/server/internal/warning"
)

// CustomCertificates implements pb.CustomCertificateServiceServer.
type CustomCertificates struct {
	pb.UnimplementedCustomCertificateServiceServer

	Cluster *Service
}

// AddCustomCertificate implements pb.CustomCertificateServiceServer.
func (s *CustomCertificates) AddCustomCertificate(ctx context.Context, req *pb.AddCustomCertificateRequest) (
	*pb.AddCustomCertificateResponse, error,
) {
	store, now := s.Cluster.Store, timing.StampNow()
	c, err := parseCustomCertificate(req.GetChain(), req.GetPrivateKey(), now)
	if err != nil {
		return nil, err
	}
	m := txn.For(req, "add a certificate for "+c.names[0])
	out, err := txn.Run(ctx, store, m, func(st *inventory.State) (d txn.Decision[*pb.AddCustomCertificateResponse], err error) {
		secret, err := s.openSecret(ctx, st, &d.Txn, now)
		if err != nil {
			return d, err
		}
		records, err := c.records(st, secret, now)
		if err != nil {
			return d, api.Invalid("chain", nil, "cannot be used: "+err.Error())
		}
		after := *st
		for _, r := range records {
			after.SiteCertificates.Set(r.Name, r)
			d.Txn.Add(inventory.Put(store.Keys, r))
		}
		if len(records) > 0 {
			d.Event = &inventory.Event{Type: condition.HTTPSAdded, Message: "custom certificate added for " + strings.Join(c.names, ", ")}
		}
		d.Operation = txn.Awaiting(change.ForCertificates(c.names...)...)
		d.Result = &pb.AddCustomCertificateResponse{Hosts: c.names, ExpireTime: api.Timestamp(c.leaf.NotAfter)}
		d.Result.Warnings = slices.Concat(c.warnings, c.replacements(st), warning.ForCertificates(st, &after, now))
		d.Result.ReplacedAutomaticHosts = hostcert.ReplacedByWildcard(hostcert.New(st, now), hostcert.New(&after, now))
		d.Named.All = req.GetRemoveSafeguards()
		d.Removals = lostRenewals(d.Result.GetReplacedAutomaticHosts())
		d.Result.HttpsEnabled, err = s.enableHTTPS(st, &d.Txn)
		return d, err
	})
	return out.Result, err
}

// lostRenewals returns the removal of automatic HTTPS from hosts that a new certificate does not name, if there are any.
func lostRenewals(hosts []string) []safeguard.Removal {
	if len(hosts) == 0 {
		return nil
	}
	return []safeguard.Removal{{
		Field: safeguard.HTTPSField, Subject: "the automatic certificate of " + phrase.ShortList(hosts),
		Consequence: "is replaced by this wildcard, which is never renewed: to keep it, list the host in ingress.https.names",
	}}
}

// enableHTTPS makes t turn on HTTPS for custom certificates if it is off.
func (s *CustomCertificates) enableHTTPS(st *inventory.State, t *inventory.Txn) (wasOff bool, err error) {
	settings := *st.Settings
	if settings.Ingress.HTTPS != nil {
		return false, nil
	}
	if settings.Mod == 0 && st.SiteCertificates.Len() > 0 {
		return false, api.Invalid("ingress.https", "", "is lost with the cluster's settings: run `doproxy restore` or `doproxy apply` first")
	}
	settings.Ingress.HTTPS = &inventory.HTTPS{CustomOnly: true}
	t.Add(inventory.Put(s.Cluster.Store.Keys, &settings))
	return true, nil
}

// replacements returns a warning if the certificate takes the place of another custom one.
func (c *customCertificate) replacements(st *inventory.State) []string {
	replaced := slices.DeleteFunc(slices.Clone(c.names), func(name string) bool {
		stored := st.SiteCertificates.Get(name)
		return stored == nil || !stored.Custom || stored.Chain == "" || stored.Chain == c.chain
	})
	if len(replaced) == 0 {
		return nil
	}
	ends := st.SiteCertificates.Get(replaced[0]).Ends.Format(time.DateOnly)
	return []string{"it replaces the certificate of " + strings.Join(replaced, ", ") + " that expires on " + ends +
		": a name has only one, even if their key types differ"}
}

// records returns the records that store the certificate, or none if all its names have it already.
func (c *customCertificate) records(st *inventory.State, secret []byte, now time.Time) ([]*inventory.SiteCertificate, error) {
	cleared, directory, isStored := *st, st.NextCustomDirectory(now), true
	var copies []inventory.CertificateCopy
	for _, name := range c.names {
		copies = append(copies, inventory.CertificateCopy{Name: name, Directory: directory, Chain: c.chain, Key: c.key})
		next := inventory.SiteCertificate{Name: name}
		if stored := st.SiteCertificates.Get(name); stored != nil {
			next = *stored
		}
		_, unreadable := inventory.DecryptKey(secret, next.Key, name)
		isStored = isStored && next.Custom && next.Chain == c.chain && unreadable == nil
		next.Chain, next.Unwanted = "", time.Time{}
		cleared.SiteCertificates.Set(name, &next)
	}
	if isStored {
		return nil, nil
	}
	return cleared.RestoreCertificates(secret, copies, now)
}

// openSecret returns the secret that encrypts keys, and makes t depend on it. If there is no account yet, t creates it.
func (s *CustomCertificates) openSecret(ctx context.Context, st *inventory.State, t *inventory.Txn, now time.Time) ([]byte, error) {
	if st.ACMEAccount != nil {
		guard, _ := inventory.Put(s.Cluster.Store.Keys, st.ACMEAccount)
		t.Guards = append(t.Guards, guard)
		secret, _, err := s.Cluster.openACMEAccount(ctx, st.ACMEAccount)
		return secret, err
	}
	key, err := pki.NewKey()
	if err != nil {
		return nil, err
	}
	encoded := string(pki.EncodeKey(key))
	account, secret, _, err := s.Cluster.restoredAccount(ctx, st, &pb.AcmeAccountBackup{PrivateKey: encoded}, now)
	if err != nil {
		return nil, err
	}
	t.Add(inventory.Put(s.Cluster.Store.Keys, account))
	return secret, nil
}

// RemoveCustomCertificate implements pb.CustomCertificateServiceServer.
func (s *CustomCertificates) RemoveCustomCertificate(ctx context.Context, req *pb.RemoveCustomCertificateRequest) (
	*pb.RemoveCustomCertificateResponse, error,
) {
	store, host := s.Cluster.Store, inventory.CanonicalHost(req.GetHost())
	if host == "" {
		return nil, api.Invalid("host", "", "is missing: give a name that `doproxy https` lists")
	}
	m := txn.For(req, "remove the certificate of "+host)
	out, err := txn.Run(ctx, store, m, func(st *inventory.State) (d txn.Decision[*pb.RemoveCustomCertificateResponse], err error) {
		named := st.SiteCertificates.Get(host)
		d.Result = new(pb.RemoveCustomCertificateResponse)
		d.Operation = txn.Awaiting()
		switch {
		case named.IsTombstone() && inventory.CoveringName(st.CustomNames(), host) == "":
			return d, nil
		case named == nil || named.IsTombstone() || !inventory.IsCustomDirectory(named.Directory):
			return d, &api.Error{Code: codes.NotFound, Reason: api.ReasonCertificateNotFound, Missing: []string{"siteCertificates/" + host},
				Message: host + " has no custom certificate: give a name that `doproxy https` lists as custom"}
		}
		var after *inventory.State
		after, d.Result = planRemoval(st, named.Directory, timing.StampNow())
		for _, name := range d.Result.Hosts {
			d.Txn.Add(inventory.Put(store.Keys, after.SiteCertificates.Get(name)))
		}
		d.Operation.Steps = change.ForCertificates(d.Result.Hosts...)
		d.Event = &inventory.Event{Type: condition.HTTPSRemoved,
			Message: "custom certificate removed for " + strings.Join(d.Result.Hosts, ", ")}
		return d, nil
	})
	return out.Result, err
}

// planRemoval returns the state without the custom certificate of a directory. A name keeps it while hosts wait for their orders.
func planRemoval(st *inventory.State, directory string, now time.Time) (*inventory.State, *pb.RemoveCustomCertificateResponse) {
	res := new(pb.RemoveCustomCertificateResponse)
	removed := *st
	number := st.LastCertificateNumber() + 1
	for _, name := range slices.Sorted(st.SiteCertificates.Keys()) {
		if c := st.SiteCertificates.Get(name); c.Directory == directory && !c.IsTombstone() {
			res.Hosts = append(res.Hosts, name)
			removed.SiteCertificates.Set(name, c.Tombstone(directory, number, now))
		}
	}

	hosts := hostcert.New(&removed, now)
	after := removed
	for _, name := range res.Hosts {
		retired := *st.SiteCertificates.Get(name)
		var waiting []string
		if retired.IsValid(now) {
			waiting = hosts.AwaitedUnder(name)
		}
		if hosts.IsOrdered(name) {
			waiting = append(waiting, name)
		}
		if len(waiting) > 0 {
			retired.Custom = false
			retired.RenewNumber = retired.Number
			after.SiteCertificates.Set(name, &retired)
			res.AcmeHosts = lists.Set(res.AcmeHosts, waiting)
		}
	}
	res.Warnings = warning.ForCertificates(st, &after, now)
	return &after, res
}
