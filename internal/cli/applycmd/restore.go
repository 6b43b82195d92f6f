package applycmd

import (
	"cmp"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/session"
)

// restoreOptions are the flags of restore.
type restoreOptions struct {
	fileOptions
	recoveryKey string // of a backup in a bucket
}

func restoreCommand(c *session.CLI) *cobra.Command {
	opts := restoreOptions{fileOptions: fileOptions{noTerminalFix: "add --yes", ask: true}}
	cmd := &cobra.Command{
		Use: "restore [FILE]", GroupID: command.GroupPools,
		Short: "Restore pools and settings from a backup",
		Long: `Show what a backup would change, ask for confirmation, and restore its pools and settings,
including desired sizes. If any of them changes during the prompt, nothing is restored.
Pools that are not in the file are left unchanged. The command waits until the restored
pools are ready; Ctrl-C stops waiting but does not cancel the restore.

A backup with --secrets also has the ACME account and the TLS certificates of ingress.https.
These are restored first; newer certificates are kept. API tokens, client certificates
and droplet protection are restored only once, after all load balancers were lost. Without
--secrets, pools whose secrets this cluster lacks are skipped, and the exit code is 4.

If the backup is from another cluster that still responds, that cluster keeps its DNS names,
reserved IPs, notifications and backup folder. Use --copy to be sure of that in a drill.
A copy runs no release commands, workers or scheduled jobs. With --take-over, this cluster
takes those items once its pools serve, and lists what is left to do in the other one.

With --recovery-key, FILE is the URL of an automatic backup, or of their folder for the
newest. The bucket's access key is read from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.`,
		Example: "  doproxy restore -f doproxy-backup.yml --dry-run\n  doproxy restore -f doproxy-backup.yml",
	}
	opts.flags(cmd)
	opts.origin.flags(cmd)
	recoveryKeyFlag(cmd, &opts.recoveryKey)
	command.YesFlag(cmd, &opts.yes)
	cmd.RunE = c.Run(func(s *session.Session, _ []string) error { return restoreFile(s, &opts) })
	return cmd
}

// fileRestore is one run of restore.
type fileRestore struct {
	*fileChange
	// recoveryData is the backup's. restoreSecrets removes it from the document if the cluster does not take it.
	recoveryData string
	// omitted describes the pools and settings that cannot be restored, and omittedPools has the IDs of those pools.
	omitted, omittedPools []string
}

func restoreFile(s *session.Session, opts *restoreOptions) error {
	r, err := newFileRestore(s, opts)
	if err != nil {
		return err
	}
	if !opts.origin.takesOver { // that would move clients to a cluster that lacks their pools
		r.omitIncomplete()
	}
	if len(r.reqs) == 0 {
		return r.incompleteError()
	}
	for _, name := range r.omitted {
		s.Warnf("skipping %s: the backup lacks secrets that this cluster does not have", name)
	}

	previewed, err := r.preview()
	if err != nil {
		return err
	}
	hasNewSecrets, err := restoreSecrets(s, r.doc, true)
	if err != nil {
		return err
	}

	done := previewed
	hasWork := previewed.hasChanges() || hasNewSecrets || opts.origin.takeOver.isIncomplete()
	switch {
	case opts.dryRun:
	case !hasWork:
		done, err = r.awaitUnchanged(previewed)
	default:
		done, err = r.restore(previewed, hasNewSecrets)
	}
	if err != nil {
		return err
	}
	return cmp.Or(done.showJSON(s, opts.dryRun), r.incompleteError())
}

// newFileRestore checks the flags, and turns the backup into requests.
func newFileRestore(s *session.Session, opts *restoreOptions) (*fileRestore, error) {
	if opts.file == "" {
		return nil, clierr.Usagef("restore: FILE is missing, as in `doproxy restore backup.yml` (- for standard input)")
	}
	if err := opts.checkPrompt(s); err != nil {
		return nil, err
	}

	doc, err := readBackup(s, opts)
	if err != nil {
		return nil, unreadableFile(s, err)
	}
	f, err := newFileChange(s, doc, &opts.fileOptions)
	if err != nil {
		return nil, err
	}

	for _, req := range f.reqs {
		p := req.GetPool()
		req.DeleteDnsRecords = p == nil && len(opts.origin.withdrawn) > 0
		req.FromBackup = true
		req.RestoredLock = doc.Locks[p.GetName()]
		req.RestoredMaintenance = doc.Maintenance[p.GetName()]
		req.RestoredRouting = doc.Routing[p.GetName()]
	}
	return &fileRestore{fileChange: f, recoveryData: doc.RecoveryData}, nil
}

// restore asks if it must, sends the secrets and then the pools and settings, and waits for them.
func (r *fileRestore) restore(previewed applyResult, hasNewSecrets bool) (applyResult, error) {
	if err := r.confirm("Restore"); err != nil {
		return applyResult{}, err
	}
	if hasNewSecrets {
		if _, err := restoreSecrets(r.s, r.doc, false); err != nil {
			return applyResult{}, err
		}
	}

	etags := previewed.etags
	if r.doc.HasSecrets() {
		etags = nil // they depend on the cluster's hash key, which was restored
	}
	r.opts.origin.takeOver.deferSettings(r.reqs)
	if r.opts.origin.takeOver != nil { // it judges the pools itself
		r.awaitServingOnly()
	}

	done, err := r.send(etags)
	if err == nil {
		err = restoreWithdrawals(r.s, r.recoveryData)
	}
	if err := r.report(done, err); err != nil {
		return done, err
	}
	return done, r.withLine(r.await(done))
}

// awaitUnchanged waits for a backup whose preview has no changes.
func (r *fileRestore) awaitUnchanged(previewed applyResult) (applyResult, error) {
	if len(r.omitted) == 0 {
		r.s.Print("Nothing to restore: the cluster already matches " + output.Sanitize(r.opts.file) + ".\n")
	}
	if !r.opts.wait() {
		return previewed, nil
	}

	r.awaitServingOnly()
	done, err := r.sendUnchanged(previewed)
	if err != nil {
		return done, err
	}
	return done, r.await(done)
}

// awaitServingOnly asks for steps without the verdicts that an apply gets.
func (r *fileRestore) awaitServingOnly() {
	for _, req := range r.reqs {
		req.AwaitServingOnly = req.GetPool() != nil
	}
}

// await waits until the cluster serves the backup's pools, settings and custom certificates, unless --no-wait is set.
func (r *fileRestore) await(done applyResult) error {
	if !r.opts.wait() {
		return nil
	}

	err := progress.FollowChange(r.s, done.operation, len(done.pools), func(c *progress.Change) error { return r.showSteps(c, done) })
	if err != nil {
		return err
	}
	return awaitCustomCertificates(r.s, r.doc)
}

// showSteps shows the steps of the pools before those of the settings. It requests no site, as the address may still be another cluster's.
func (r *fileRestore) showSteps(c *progress.Change, done applyResult) error {
	origin := &r.opts.origin
	if err := showFilePools(r.s, c, done); err != nil {
		return err
	}
	if err := origin.takeOver.showSettings(r.s, c, done); err != nil {
		return err
	}
	if err := awaitWithdrawal(r.s, origin.withdrawn); err != nil {
		return err
	}
	return origin.takeOver.finish(r.s)
}
