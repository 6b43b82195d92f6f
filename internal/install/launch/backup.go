package launch

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/safeguard"
	"github.com/doproxy/doproxy/internal/remote/bucket"
	"github.com/doproxy/doproxy/internal/remote/provision"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// backup is the file of --backup. It is read only once, because it may be a pipe.
type backup struct {
	config.Backup
	path       string
	data       []byte
	settings   inventory.Settings
	hasSecrets bool
	hasEtcd    bool // launch installed the etcd of its cluster
	// omission is the warning of a restore that had to skip pools or settings, or nil.
	omission *pb.Condition
}

// readBackup returns the location and content of --backup.
func (pl *planner) readBackup(ctx context.Context, q *request) (path string, data []byte, err error) {
	if bucket.IsSealed(q.backup) {
		return bucket.Workstation{Getenv: pl.local.cli.Getenv, Dial: pl.ssh.dial}.Fetch(ctx, q.backup, q.recoveryKey)
	}
	f, err := os.Open(q.backup)
	if err != nil {
		return "", nil, err
	}
	defer f.Close()
	data, err = io.ReadAll(io.LimitReader(f, config.MaxFile+1))
	return q.backup, data, err
}

// loadBackup reads --backup, if it is set. Its node settings apply unless a file is given.
func (pl *planner) loadBackup(ctx context.Context, q *request) error {
	if q.backup == "" {
		return nil
	}
	path, data, err := pl.readBackup(ctx, q)
	if err != nil {
		return misused("--backup: " + err.Error())
	}
	doc, err := pl.local.cli.Parse(path, data)
	if err != nil {
		return &cli.Failure{Op: op, Err: err, Exit: cli.ExitUsage}
	}
	if doc.Backup == nil || doc.Backup.UID == "" || doc.Settings == nil {
		return misused("--backup "+path+": is not a backup", "use a file from `doproxy backup --secrets`")
	}
	if q.file == "" && doc.NodeSettings != "" {
		if pl.shared, err = config.SharedOfBackup(doc.NodeSettings); err != nil {
			return misused("--backup: "+err.Error(), "use the cluster's version of doproxy, or add the file that it was launched with")
		}
	}
	pl.backup = &backup{
		Backup: *doc.Backup, path: path, data: data,
		settings: api.SettingsFromProto(doc.Settings), hasSecrets: doc.HasSecrets(), hasEtcd: config.HasLaunchedEtcd(doc.NodeSettings),
	}
	return nil
}

// checkBackup rejects a backup of another cluster, which would duplicate that cluster's droplets and take its addresses.
func (pl *planner) checkBackup(s *observed) error {
	if b := pl.backup; b != nil && b.UID != pl.folder.read().UID && !s.isMarked(pl.cluster, b.UID) {
		return refused(fmt.Sprintf("--backup %s: this account has no launched cluster %s with its uid %q; nothing was changed",
			b.path, pl.cluster, b.UID), "check --name, the file and the DigitalOcean token", allLostFix)
	}
	return nil
}

// restoreBackup restores the backup, if any, into a rebuilt cluster, without waiting. It precedes the joins: with more nodes, the
// backends would be staged, and the others would serve the adopted pools with default settings meanwhile.
func (l *launcher) restoreBackup(ctx context.Context, member *provision.Remote) error {
	if l.backup == nil {
		return nil
	}
	return l.runRestore(ctx, member, "restoring "+l.backup.path, nil, "--no-wait")
}

// awaitBackup waits until the cluster serves the restored backup.
func (l *launcher) awaitBackup(ctx context.Context, member *provision.Remote) error {
	if l.backup == nil {
		return nil
	}
	diverged := divergedPools(statusOf(ctx, member)) // they may never match the backup, so awaitPools bounds their wait
	if err := l.runRestore(ctx, member, "waiting for its pools, firewalls and addresses", diverged); err != nil {
		return err
	}
	if omission := l.backup.omission; omission != nil {
		l.steps.Failed("backup", "partly restored")
		l.wait.outdated = append(l.wait.outdated, omission)
	} else {
		l.steps.Done("backup", "restored")
	}
	for _, c := range statusOf(ctx, member).GetConditions() {
		if condition.Of(c.GetType()).Has(condition.WarnsAfterRestore) {
			l.wait.outdated = append(l.wait.outdated, c)
		}
	}
	return l.wait.awaitPools(ctx)
}

// runRestore runs `doproxy restore` without load_balancers, which handOver sets to match the new nodes.
func (l *launcher) runRestore(ctx context.Context, member *provision.Remote, state string, omittedPools []string, flags ...string) error {
	l.steps.Set("backup", state)
	opts := l.local.optionsFor(member)
	opts.Parse = func(string, []byte) (*cli.Document, error) {
		doc, err := l.local.cli.Parse(l.backup.path, l.backup.data)
		if err == nil {
			doc.Settings.LoadBalancers = nil
			doc.Backup.UID = "" // checkBackup has accepted its origin, even if the rebuilt cluster has a new uid
			doc.Pools = slices.DeleteFunc(doc.Pools, func(p *pb.Pool) bool { return slices.Contains(omittedPools, p.GetName()) })
		}
		return doc, err
	}
	args := append([]string{"--context", "local", "restore", "-f", "-", "--yes", "--remove-safeguards"}, flags...)
	result, err := cli.Call(ctx, opts, args...)
	switch {
	case errors.Is(err, clierr.ErrLacksSecrets): // the recovery continues with the rest
		l.backup.omission = &pb.Condition{Message: explain(err), Fix: "apply their files with `doproxy apply -f FILE`"}
	case err != nil && !isFailingPool(err): // awaitVerdicts reports that
		l.steps.Failed("backup", explain(err))
		return fmt.Errorf("--backup %s: %w", l.backup.path, err)
	}
	for _, text := range removedSafeguards(result) {
		l.console.Warnf("the backup lacks a safeguard: %s", text)
	}
	return nil
}

// removedSafeguards returns the warnings about safeguards in the JSON output of `doproxy restore`.
func removedSafeguards(output []byte) (texts []string) {
	type object struct {
		Name     string
		Warnings []struct{ Field, Message string }
	}
	var result struct {
		Applied  []struct{ Pool object }
		Settings struct{ Settings object }
	}
	_ = json.Unmarshal(output, &result) // a command that has failed prints none

	objects := []object{result.Settings.Settings}
	for _, change := range result.Applied {
		objects = append(objects, change.Pool)
	}
	for _, o := range objects {
		for _, w := range o.Warnings {
			if safeguard.IsField(w.Field) {
				texts = append(texts, o.Name+": "+w.Field+": "+w.Message)
			}
		}
	}
	return texts
}

// divergedPools returns the pools whose droplets run another release than the stored one.
func divergedPools(s *pb.GetStatusResponse) (names []string) {
	for _, c := range s.GetConditions() {
		if c.GetType() == string(condition.PoolDiverged) {
			names = append(names, c.GetPool())
		}
	}
	return names
}
