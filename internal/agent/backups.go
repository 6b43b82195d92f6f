package agent

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"time"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/controller/backup"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server"
	"github.com/doproxy/doproxy/webhook"
)

// wireBackups prepares what the leader needs for backups, and offers this node's audit log to it.
func (a *agent) wireBackups(api *server.Server) {
	var transport http.RoundTripper = webhook.NewTransport()
	if a.o.Webhooks != nil {
		transport = a.o.Webhooks
	}
	a.backups = backup.Options{Keys: a.keys, Transport: transport}
	a.backups.Export = func(ctx context.Context, st *inventory.State, now time.Time) ([]byte, error) {
		return a.exportBackup(ctx, api, st, now)
	}
	a.auditArchive = &backup.AuditArchive{
		Node: a.cfg.Node, Droplet: a.cfg.Advertise.Droplet, Log: a.cfg.Audit.File, Dir: filepath.Join(a.cfg.StateDir, "audit-archive"),
		Transport: transport, Record: a.journal.Record,
	}
	a.auditArchive.Register(a.peers)
}

// exportBackup returns the file of `doproxy backup --secrets`, plus the nodes' shared settings.
func (a *agent) exportBackup(ctx context.Context, api *server.Server, st *inventory.State, now time.Time) ([]byte, error) {
	exported, err := api.ExportComplete(ctx, st)
	if err != nil {
		return nil, err
	}
	shared, err := sharedConfiguration(a.cfg)
	if err != nil { // the rest is worth more than these
		a.logger.Warn("the backup omits the node settings", "error", err)
	}
	doc := config.Objects{NodeSettings: string(shared.File)}
	for _, n := range st.SortedNodes() {
		doc.NodeAddresses = append(doc.NodeAddresses, config.ClientAddress(n.PublicIPv4.String(), n.HTTP)...)
	}
	for _, m := range exported {
		if !doc.AddExported(m) {
			return nil, fmt.Errorf("backup files do not support objects of kind %s", m.GetKind())
		}
	}
	body, err := config.FormatProto(doc.Pools, doc.Settings, "")
	if err != nil {
		return nil, err
	}
	data, err := doc.FormatBackup(a.cfg.Cluster, st.Meta.UID, now, body)
	if err != nil {
		return nil, err
	}
	if _, err := config.ParseProto("backup", data); err != nil { // it may quote a secret, so conditions must not show it
		return nil, errors.New("restore would reject it: `doproxy backup --secrets` says why")
	}
	return data, nil
}
