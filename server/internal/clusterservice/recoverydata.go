package clusterservice

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/keyring/secrets"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth/authority"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// recoveryData is what a cluster needs after it has lost every node, beside its pools, settings and site certificates. Backups store it
// as JSON, so members are only ever added.
type recoveryData struct {
	UID     string `json:"uid"`
	HashKey string `json:"hash_key"`
	// LacksSecrets marks the data of a backup without secrets, which has only the protected and the open droplets.
	LacksSecrets bool `json:"lacks_secrets,omitempty"`
	// Rebuilt is the cluster's Meta.Rebuilt. A backup from after the last rebuild has only credentials that were not lost.
	Rebuilt time.Time `json:"rebuilt,omitzero"`
	// ModernCiphers and AbortsOnClose are written as true and never read. The previous release restores them into its meta record.
	ModernCiphers bool `json:"modern_ciphers,omitempty"`
	AbortsOnClose bool `json:"aborts_on_close,omitempty"`
	// Tokens and Certificates have only the hashes of credentials.
	Tokens       []*inventory.Token       `json:"tokens,omitempty"`
	Certificates []*inventory.Certificate `json:"certificates,omitempty"`
	// Authorities are the certificates of the API's CAs, without keys.
	Authorities [][]byte `json:"authorities,omitempty"`
	// Protected has the ids of the protected droplets, by name.
	Protected map[string]int64 `json:"protected,omitempty"`
	// Open has Pool.OpenDroplets, by pool.
	Open map[string][]int64 `json:"open,omitempty"`
	// DNS has the addresses in the records of ingress.dns. They are the lost nodes', and DigitalOcean gives them to other customers.
	DNS []*inventory.DNSRecords `json:"dns,omitempty"`
	// SecretKeys decrypt the secrets of the backup's pools.
	SecretKeys secrets.Backup `json:"secret_keys,omitempty"`
	// Withdrawn has the hashes of replaced credentials, by pool.
	Withdrawn map[string]poolWithdrawals `json:"withdrawn,omitempty"`
}

// safeguardsOf returns the part of the recovery data that is no secret.
func safeguardsOf(st *inventory.State) recoveryData {
	data := recoveryData{UID: st.Meta.UID, Rebuilt: st.Meta.Rebuilt, Protected: map[string]int64{}, Open: exportOpenDroplets(st)}
	for d := range st.Droplets.Values() {
		if d.Protected {
			data.Protected[d.Name] = d.ID
		}
	}
	return data
}

// exportSafeguards returns the recovery data of a backup without secrets, or nothing if no droplet is protected or open.
func exportSafeguards(st *inventory.State) []*pb.ExportResponse {
	data := safeguardsOf(st)
	if len(data.Protected)+len(data.Open) == 0 {
		return nil
	}
	data.LacksSecrets = true
	return []*pb.ExportResponse{data.response()}
}

func (data *recoveryData) response() *pb.ExportResponse {
	text, _ := json.Marshal(data) // records always marshal
	return &pb.ExportResponse{Kind: "recovery data", Object: &pb.ExportResponse_RecoveryData{RecoveryData: string(text)}}
}

func exportRecoveryData(st *inventory.State, keys secrets.Backup) *pb.ExportResponse {
	data := safeguardsOf(st)
	data.HashKey = st.Meta.HashKey
	data.SecretKeys = keys
	data.Withdrawn = exportWithdrawals(st)
	data.ModernCiphers = true
	data.AbortsOnClose = true
	for _, name := range slices.Sorted(st.Tokens.Keys()) {
		data.Tokens = append(data.Tokens, st.Tokens.Get(name))
	}
	for _, serial := range slices.Sorted(st.Certificates.Keys()) {
		data.Certificates = append(data.Certificates, st.Certificates.Get(serial))
	}
	if st.Authority != nil {
		data.Authorities = st.Authority.Certificates
	}
	for _, fqdn := range slices.Sorted(st.DNS.Keys()) {
		name := &inventory.DNSRecords{FQDN: fqdn, Domain: st.DNS.Get(fqdn).Domain}
		for _, node := range slices.Sorted(st.Members.Keys()) { // also those that have no record now: they may get one after the backup
			for _, a := range []netip.Addr{st.Members.Get(node).PublicIPv4, st.Members.Get(node).PublicIPv6} {
				if a.IsValid() {
					name.Records = append(name.Records, inventory.DNSRecord{Address: a, Node: node})
				}
			}
		}
		data.DNS = append(data.DNS, name)
	}
	return data.response()
}

// RestoreRecoveryData implements pb.ClusterServiceServer. It may take several transactions. The last one ends Meta.AwaitsRestore, so an
// interrupted call can be repeated.
func (s *Service) RestoreRecoveryData(ctx context.Context, req *pb.RestoreRecoveryDataRequest) (*pb.RestoreRecoveryDataResponse, error) {
	data, err := s.parseRecoveryData(req.GetSecret())
	if err != nil {
		return nil, api.Invalid("secret", "", "is not the recovery_data of a backup: "+err.Error()+"; use an unchanged backup")
	}
	var first *pb.RestoreRecoveryDataResponse
	for hasMore := true; hasMore; {
		m := txn.For(req, "restore recovery data")
		out, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (txn.Decision[*pb.RestoreRecoveryDataResponse], error) {
			d := s.decideRecovery(st, data)
			if hasMore = len(d.Txn.Ops) > inventory.MaxOps/2; hasMore {
				d.Txn.Ops, d.Txn.Guards = d.Txn.Ops[:inventory.MaxOps/2], d.Txn.Guards[:inventory.MaxOps/2]
			}
			return d, nil
		})
		if err != nil {
			return nil, err
		}
		if first == nil {
			first = out.Result
		}
		hasMore = hasMore && !m.DryRun
	}
	first.SecretKeysRestored, err = s.restoreSecretKeys(ctx, data.SecretKeys, req.GetValidateOnly())
	if err != nil || req.GetValidateOnly() {
		return first, err
	}
	return first, s.restoreWithdrawals(ctx, data.Withdrawn)
}

// parseRecoveryData returns the data if all of its records are valid.
func (s *Service) parseRecoveryData(text string) (*recoveryData, error) {
	data := new(recoveryData)
	if err := json.Unmarshal([]byte(text), data); err != nil {
		return nil, err
	}
	if slices.Contains(data.Tokens, nil) || slices.Contains(data.Certificates, nil) || slices.Contains(data.DNS, nil) {
		return nil, errors.New("a record is null")
	}
	stored := func(r inventory.Record) inventory.KV {
		op := inventory.Overwrite(s.Store.Keys, r, 0)
		return inventory.KV{Key: op.Key, Value: op.Value}
	}
	_, err := authority.ParseBundle(&inventory.Authority{Certificates: data.Authorities})
	for _, t := range data.Tokens {
		_, invalid := inventory.Decode[inventory.Token](s.Store.Keys, stored(t))
		err = cmp.Or(err, invalid)
	}
	for _, c := range data.Certificates {
		_, invalid := inventory.Decode[inventory.Certificate](s.Store.Keys, stored(c))
		err = cmp.Or(err, invalid)
	}
	for _, name := range data.DNS {
		for i := range name.Records { // as creates whose outcome is unknown: the leader finds the records by address, and removes them
			name.Records[i].Asked = timing.StampNow()
		}
		_, invalid := inventory.Decode[inventory.DNSRecords](s.Store.Keys, stored(name))
		err = cmp.Or(err, invalid)
	}
	return data, cmp.Or(err, data.SecretKeys.Check())
}

// decideRecovery writes the missing records, and the meta record last.
func (s *Service) decideRecovery(st *inventory.State, data *recoveryData) (d txn.Decision[*pb.RestoreRecoveryDataResponse]) {
	res := &pb.RestoreRecoveryDataResponse{
		Restored: st.Meta.AwaitsRestore && st.Meta.UID == data.UID && !st.Meta.Rebuilt.Equal(data.Rebuilt),
	}
	if d.Result = res; !res.Restored {
		return d
	}
	for _, t := range data.Tokens {
		if st.Tokens.Get(t.Name) == nil {
			d.Txn.Add(inventory.Put(s.Store.Keys, t))
			res.Tokens = append(res.Tokens, t.Name)
		}
	}
	for _, c := range data.Certificates {
		if st.Certificates.Get(c.Serial) == nil && !c.IsRevoked() {
			d.Txn.Add(inventory.Put(s.Store.Keys, c))
			res.ClientCertificates = append(res.ClientCertificates, c.Name)
		}
	}
	for name, id := range lists.ByKey(data.Protected) {
		switch drop := st.Droplets.Get(name); {
		case drop == nil || drop.ID != id || drop.Phase.Leaving():
			res.MissingDroplets = append(res.MissingDroplets, name)
		case !drop.Protected:
			next := *drop
			next.Protected = true
			d.Txn.Add(inventory.Put(s.Store.Keys, &next))
			res.ProtectedDroplets = append(res.ProtectedDroplets, name)
		}
	}
	s.restoreOpenDroplets(st, &d.Txn, data.Open)
	if data.LacksSecrets { // a backup with secrets may still follow
		return d
	}
	for _, name := range data.DNS {
		if st.DNS.Get(name.FQDN) == nil {
			d.Txn.Add(inventory.Put(s.Store.Keys, name))
		}
	}
	if st.Authority != nil { // the previous CAs are trusted again; the new one still signs
		next := *st.Authority
		lacking := slices.DeleteFunc(slices.Clone(data.Authorities), func(der []byte) bool { return next.Has(inventory.CertificateHash(der)) })
		if next.Certificates = append(lacking, next.Certificates...); len(lacking) > 0 {
			d.Txn.Add(inventory.Put(s.Store.Keys, &next))
		}
	}
	meta := *st.Meta
	meta.AwaitsRestore, meta.HashKey = false, cmp.Or(data.HashKey, meta.HashKey)
	d.Txn.Add(inventory.Put(s.Store.Keys, &meta))
	return d
}
