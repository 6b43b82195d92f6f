package applycmd

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/config"
)

// applyOptions are the flags of apply.
type applyOptions struct {
	fileOptions
	atOnce bool // skip the staging of backend changes
	// poolsOnly skips the wait for settings, which may need nodes that `doproxy setup` has yet to add.
	poolsOnly bool
	guard     guardOptions
	images    []string // as POOL=IMAGE
}

func applyCommand(c *session.CLI) *cobra.Command {
	opts := applyOptions{fileOptions: fileOptions{noTerminalFix: "omit --ask"}}
	cmd := &cobra.Command{
		Use: "apply [FILE]", GroupID: command.GroupPools,
		Short: "Create or update pools and settings from a file",
		Long: `Create or update the pools and cluster settings (limits:, ingress:) in a YAML file.
FILE defaults to pools.yml in the current directory.

The whole file is validated before anything changes, so pools can swap hosts and paths.
Anything that is not in the file is left unchanged. The command waits until the pools
and settings are in effect; Ctrl-C stops waiting but does not cancel the change.

With --image, the file and a new image are one release, with one rollout and one migration.
It counts as a deploy, so a later apply of the same file keeps that image. POOL=@OTHER
promotes the image that pool OTHER runs, as "doproxy deploy POOL --from OTHER" does.

The exit code is 0 only when the cluster serves what the file specifies, even if an
earlier run made the change. The exceptions, which apply reports, are a rollout with a
manual start and an unrelated change to a paused pool.

Each section in the file replaces the stored section as a whole. If that removes a
safeguard, such as an access rule, HTTPS or a cost limit, nothing changes unless the file
writes the key's off value, you pass --remove-safeguards, or you confirm it in a terminal.
If it disables failover, or has a similar effect, apply warns and, in a terminal, asks first.
So it does before it unsets another caller's backend.maintenance.enabled, replaces another
caller's image, cuts a size override, or removes serving droplets with a lower max.

Routing changes (hosts, paths, routes, redirects, maintenance) reach all load balancers
together. Any other backend change, such as a port or a health check, is tried on one load
balancer for at least 30 s first, and is rolled back if it fails there.`,
		Example: "  doproxy apply web.yml --dry-run\n  doproxy apply -f web.yml\n  doproxy apply -f - < pools.yml\n" +
			"  doproxy apply staging.yml --image staging=registry.example.com/shop/web:v2\n" +
			"  doproxy apply production.yml --image production=@staging",
	}
	opts.flags(cmd)
	cmd.Flags().BoolVar(&opts.ask, "ask", false, "show the plan as --dry-run does, ask for confirmation, then apply exactly that plan")
	command.YesFlag(cmd, &opts.yes)
	opts.guard.flags(cmd)
	cmd.Flags().StringArrayVar(&opts.images, "image", nil,
		"deploy an image with the file, as `POOL=IMAGE`, or as POOL=@OTHER for that of another pool (repeatable)")
	cmd.Flags().BoolVar(&opts.atOnce, "at-once", false, "change the backend on all load balancers at the same time")
	cmd.Flags().BoolVar(&opts.poolsOnly, "wait-pools-only", false, "do not wait for cluster settings")
	_ = cmd.Flags().MarkHidden("wait-pools-only")
	cmd.RunE = c.Run(func(s *session.Session, _ []string) error {
		if _, err := os.Stat(config.DefaultPoolFile); err == nil && opts.file == "" {
			opts.file = config.DefaultPoolFile
			s.Noticef("using %s", opts.file)
		}
		if opts.file == "" {
			return clierr.Usagef("apply: FILE is missing, and there is no %s here: name a file (- for standard input), or run `doproxy init`",
				config.DefaultPoolFile)
		}
		return applyFile(s, &opts)
	})
	return cmd
}

// fileApply is one run of apply.
type fileApply struct {
	*fileChange
	flags *applyOptions
}

func applyFile(s *session.Session, opts *applyOptions) error {
	a, err := newFileApply(s, opts)
	if err != nil {
		return err
	}
	previewed, err := a.preview()
	if err != nil {
		return err
	}

	done := previewed
	switch {
	case opts.dryRun:
	case opts.ask && !previewed.hasChanges():
		done, err = a.awaitUnchanged(previewed)
	default:
		done, err = a.apply(previewed)
	}
	if err != nil {
		return err
	}
	return done.showJSON(s, opts.dryRun)
}

// newFileApply checks the flags, and turns the file into requests.
func newFileApply(s *session.Session, opts *applyOptions) (*fileApply, error) {
	if err := opts.checkPrompt(s); err != nil {
		return nil, err
	}
	if err := opts.guard.check(opts.wait()); err != nil {
		return nil, err
	}

	doc, err := readDocument(s, opts.file)
	if err != nil {
		return nil, unreadableFile(s, err)
	}
	f, err := newFileChange(s, doc, &opts.fileOptions)
	if err != nil {
		return nil, err
	}

	if err := addImages(f.reqs, opts.images); err != nil {
		return nil, err
	}
	for _, req := range f.reqs {
		req.AtOnce = opts.atOnce
		req.SkipGuard = opts.guard.skip && req.GetPool() != nil
	}
	warnOfIgnoredBackupData(s, doc, opts.file)
	return &fileApply{fileChange: f, flags: opts}, nil
}

// warnOfIgnoredBackupData names the parts of a backup that only restore sends.
func warnOfIgnoredBackupData(s *session.Session, doc *session.Document, file string) {
	for _, p := range doc.Pools {
		if doc.Locks[p.GetName()] != nil {
			s.Warnf("apply ignores the backup's lock of pool %s: use `doproxy restore`, or run `doproxy rollout pause %[1]s`",
				output.PoolID(p.GetName()))
		}
		if doc.Routing[p.GetName()].GetRename() != nil {
			s.Warnf("apply ignores that a redirect of pool %s was waiting: use `doproxy restore`", output.PoolID(p.GetName()))
		}
		if doc.Maintenance[p.GetName()] != nil {
			s.Warnf("apply ignores the backup's maintenance of pool %s: use `doproxy restore`, or run `doproxy maintenance on %[1]s`",
				output.PoolID(p.GetName()))
		}
	}
	if doc.Certificates != nil {
		s.Warnf("apply ignores the certificates in %s: use `doproxy restore` to restore them", output.Sanitize(file))
	}
}

// apply asks if it must, sends the file, and waits for it.
func (a *fileApply) apply(previewed applyResult) (applyResult, error) {
	if err := a.confirm("Apply"); err != nil {
		return applyResult{}, err
	}

	done, err := a.send(previewed.etags)
	if err := a.report(done, err); err != nil {
		return done, err
	}
	return done, a.withLine(a.await(done))
}

// awaitUnchanged waits for a file whose preview has no changes.
func (a *fileApply) awaitUnchanged(previewed applyResult) (applyResult, error) {
	a.s.Print("Nothing to apply: the cluster already matches " + output.Sanitize(a.opts.file) + ".\n")
	if !a.opts.wait() {
		return previewed, nil
	}

	done, err := a.sendUnchanged(previewed)
	if err != nil {
		return done, err
	}
	return done, a.await(done)
}

// await follows the operation until the cluster serves the file's pools and settings, unless --no-wait is set.
func (a *fileApply) await(done applyResult) error {
	if !a.opts.wait() {
		return nil
	}

	s := a.s
	sites := sitesToCheck(s, done) // before showPools, which reads the pools again without the warnings of this change
	return progress.FollowChange(s, done.operation, len(done.pools), func(c *progress.Change) error {
		if err := showFilePools(s, c, done); err != nil {
			return err
		}
		if a.flags.poolsOnly {
			return nil
		}

		if err := a.flags.guard.verify(s, done); err != nil {
			return err
		}
		if err := showSettings(c); err != nil {
			return err
		}
		warnOfFailingSites(s, sites)
		return nil
	})
}
