package agent

import (
	"fmt"

	"github.com/doproxy/doproxy/ingress"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/raft"
	"github.com/doproxy/doproxy/node"
	"github.com/doproxy/doproxy/server"
	"github.com/doproxy/doproxy/server/audit"
)

// newTrail returns this node's audit trail.
func (a *agent) newTrail(reporter *node.Reporter) *audit.Trail {
	c := a.cfg.Audit
	trail := audit.New(audit.Options{
		Node: a.cfg.Node, Path: c.File, MaxSize: int64(c.MaxSizeMiB) << 20, Files: c.Files, Syslog: c.Syslog,
		Store: a.store, Keys: a.keys, Journal: a.journal, Logger: a.logger, Registerer: a.metrics.registry,
		Droplet:       a.cfg.Advertise.Droplet,
		IsNewMember:   a.o.Raft != nil && a.cfg.Store == config.StoreRaft && a.o.Raft.IsVacant(),
		SetConditions: func(all ...inventory.Condition) { reporter.SetConditions(node.SourceAuditTrail, all...) },
	})
	if a.o.Raft != nil {
		a.o.Raft.OnAccess(func(attempt raft.AccessAttempt) { trail.Record(accessEntry(attempt)) })
	}
	return trail
}

// accessEntry returns the audit log's entry for a peer's attempt to access the store.
func accessEntry(a raft.AccessAttempt) audit.Entry {
	e := audit.Entry{Address: a.Address, Method: "Store.Connect", Target: "members/" + a.Member, Outcome: audit.OutcomeOK}
	switch {
	case a.IsJoin:
		e.Method = "Store.Join"
	case a.IsConfiguration:
		e.Method, e.Target = "Store.GetConfiguration", ""
	}
	if a.Err != nil {
		e.Outcome, e.Error = "PERMISSION_DENIED", a.Err.Error()
	}
	return e
}

func (a *agent) newServer(local server.Local, trail *audit.Trail) (*server.Server, error) {
	service := server.Options{
		Cluster: a.cfg.Cluster, Node: a.cfg.Node, Store: a.store, Leaser: a.store, Keys: a.keys,
		Mirror: a.mirror, Journal: a.journal, Local: local, Logger: a.logger, Target: ingress.Target,
		StoreName: a.cfg.Store, Conditions: a.storeConditions, Webhooks: a, Trail: trail, Quotas: a.metrics.quotas,
		Roles: a.cfg.API.Roles, Worker: a.cfg.HAProxy.Global.User, Statistics: a.statistics, Registry: a.o.Registry,
		PageURL: a.pageURL(), Certificate: a.o.Certificate, OnAuthorities: a.reporter.SetAuthorities, Sealer: a.o.Membership,
		Secrets: a.secrets, Units: a.o.Units, CredentialState: a.credentialState,
		VerifyConditions: condition.With(condition.FailsVerify),
	}
	if len(a.cfg.Token) > 0 {
		service.Account, service.Preflight = account{a.digitalOcean}, a.preflight
		service.CloudTokens = a
	}
	if a.storeAdmin != nil {
		service.StoreAdmin = a.storeAdmin
	}
	if store := a.etcdStore(); store != nil && a.cfg.Store == config.StoreEtcd {
		service.EtcdStatus = store.Status
	}
	if len(a.o.Stores) > 1 {
		service.Migrator = &migrator{keys: a.keys, stores: a.o.Stores}
	}
	return server.New(service)
}

// storeConditions returns what this node cannot write into the store: that the store
// takes no changes. While it cannot be read either, that is what a status says instead.
func (a *agent) storeConditions() []inventory.Condition {
	since, err := a.store.Failure()
	if err == nil || a.mirror.State().Err != nil {
		return nil
	}
	return []inventory.Condition{{
		Key: string(condition.StoreReadOnly), Type: condition.StoreReadOnly, Node: a.cfg.Node, Since: timing.Stamp(since),
		Message: fmt.Sprintf("the store is read-only: changes are rejected, scaling is suspended, the nodes' reports are stale, "+
			"and reserved IPs and DNS records cannot fail over: %v", err),
		Fix: "see `doproxy help docs/troubleshooting.md#the-store-is-read-only`",
	}}
}
