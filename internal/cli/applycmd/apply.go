package applycmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/container/registry"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func applyCommand(c *session.CLI) *cobra.Command {
	opts := applyOptions{question: "Apply", noTerminalFix: "omit --ask"}
	cmd := &cobra.Command{
		Use: "apply [FILE]", GroupID: command.GroupPools,
		Short: "Create or update pools and settings from a file",
		Long: `Create or update the pools and cluster settings (limits:, ingress:) in a YAML file.
FILE defaults to pools.yml in the current directory.

The whole file is validated before anything changes, so pools can swap hosts and paths.
Anything that is not in the file is left unchanged. The command waits until the pools
and settings are in effect; Ctrl-C stops waiting but does not cancel the change.

The exit code is 0 only when the cluster serves what the file specifies, even if an
earlier run made the change. The exceptions, which apply reports, are a rollout with a
manual start and an unrelated change to a paused pool.

Each section in the file replaces the stored section as a whole. If that disables
failover or HTTPS, or has a similar effect, apply warns and, in a terminal, asks first.
So it does before it unsets another caller's backend.maintenance.enabled, replaces another
caller's image, cuts a size override, or removes serving droplets with a lower max.

Routing changes (hosts, paths, routes, redirects, maintenance) reach all load balancers
together. Any other backend change, such as a port or a health check, is tried on one load
balancer for at least 30 s first, and is rolled back if it fails there.`,
		Example: "  doproxy apply web.yml --dry-run\n  doproxy apply -f web.yml\n  doproxy apply -f - < pools.yml",
	}
	opts.flags(cmd)
	cmd.Flags().BoolVar(&opts.ask, "ask", false, "show the plan as --dry-run does, ask for confirmation, then apply exactly that plan")
	command.YesFlag(cmd, &opts.yes)
	opts.guard.flags(cmd)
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

func readDocument(s *session.Session, file string) (*session.Document, error) {
	name, in := file, s.In
	if file == "-" {
		name = "<stdin>"
	} else {
		f, err := os.Open(file)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		in = f
	}
	data, err := io.ReadAll(io.LimitReader(in, config.MaxFile+1))
	if err != nil {
		return nil, err
	}
	doc, err := s.Options.Parse(name, data)
	if err == nil && len(doc.Pools) == 0 && doc.Settings == nil {
		err = fmt.Errorf("%s defines no pools or settings: add pools, limits or ingress", name)
	}
	if err != nil {
		return nil, err
	}
	for _, warning := range doc.Warnings {
		s.Warnf("%s", output.Sanitize(warning))
	}
	return doc, nil
}

// applyOptions configures apply and restore.
type applyOptions struct {
	question      string
	noTerminalFix string // the fix to suggest when prompting is impossible
	target        string // source and destination, for another cluster's backup
	file          string
	recoveryKey   string // of a backup in a bucket
	recoveryData  string // of the backup that is restored
	dryRun        bool
	// ask previews the change and prompts unless yes is set. The change is then conditional on the previewed etags.
	ask, yes bool
	wait     func() bool
	atOnce   bool // skip the staging of backend changes
	// poolsOnly skips the wait for settings, which may need nodes that `doproxy setup` has yet to add.
	poolsOnly bool
	guard     guardOptions
	origin    originOptions
}

func (a *applyOptions) flags(cmd *cobra.Command) {
	cmd.Flags().VarP((*command.OneFile)(&a.file), "file", "f", "same as the argument `FILE`, which is - for standard input")
	_ = cmd.MarkFlagFilename("file", "yml", "yaml", "json")
	command.DryRunFlag(cmd, &a.dryRun, "show the diff, its effect and its cost")
	a.wait = command.WaitFlags(cmd)
}

func applyFile(s *session.Session, opts *applyOptions) error {
	if opts.file == "" {
		return clierr.Usagef("%s: FILE is missing, as in `doproxy %[1]s backup.yml` (- for standard input)", s.Op)
	}
	if opts.file == "-" && opts.ask && !opts.yes && !opts.dryRun {
		return clierr.Usagef("%s -f - cannot prompt while it reads the file from standard input: preview with --dry-run, then %s", s.Op,
			opts.noTerminalFix)
	}
	if err := opts.guard.check(opts.wait()); err != nil {
		return err
	}
	doc, err := readBackup(s, opts)
	if err != nil {
		return &clierr.Failure{Op: s.Op, Err: err, Exit: clierr.ExitUsage}
	}
	if err := checkOrigin(s, doc, opts); err != nil {
		return err
	}
	if err := keepBackupSettings(s, doc, &opts.origin); err != nil {
		return err
	}
	reqs := applyRequests(doc)
	for _, req := range reqs {
		req.AtOnce = opts.atOnce
		p := req.GetPool()
		req.SkipGuard = opts.guard.skip && p != nil
		// Older nodes reject these fields, so they are set only where they have an effect.
		req.DeleteDnsRecords = p == nil && len(opts.origin.withdrawn) > 0
		req.FromBackup = s.Op == "restore" && (p.GetTemplate().GetContainer() != nil || len(p.GetBackend().GetSplit()) > 0)
	}
	addRestoredMaintenance(s, doc, reqs)
	if s.Op != "restore" {
		if doc.Certificates != nil {
			s.Warnf("%s ignores the certificates in %s: use `doproxy restore` to restore them", s.Op, output.Sanitize(opts.file))
		}
		doc.Certificates, doc.RecoveryData = nil, ""
	}
	opts.recoveryData = doc.RecoveryData
	done, err := preview(s, reqs, opts)
	if err != nil {
		return withLine(s, doc, err)
	}
	hasSecrets, err := restoreSecrets(s, doc, true)
	switch {
	case err != nil:
		return err
	case opts.dryRun:
	case opts.ask && !done.hasChanges() && !hasSecrets && !opts.origin.takeOver.isIncomplete():
		s.Print("Nothing to " + s.Op + ": the cluster already matches " + output.Sanitize(opts.file) + ".\n")
		if opts.wait() {
			if done, err = awaitUnchanged(s, reqs, done, opts); err != nil {
				return err
			}
		}
	default:
		if opts.ask && !opts.yes {
			if err := s.Confirm(opts.question+" "+describeContents(doc)+opts.target+"?",
				"preview with --dry-run, then "+opts.noTerminalFix); err != nil {
				return err
			}
		}
		if hasSecrets {
			if _, err := restoreSecrets(s, doc, false); err != nil {
				return err
			}
		}
		if doc.RecoveryData != "" {
			done.etags = nil // they depend on the cluster's hash key, which was restored
		}
		opts.origin.takeOver.deferSettings(reqs)
		if done, err = applyPreviewed(s, reqs, done, opts); err != nil {
			return withLine(s, doc, err)
		}
	}
	if !opts.dryRun && opts.wait() {
		if err := awaitCustomCertificates(s, doc); err != nil {
			return err
		}
	}
	return s.Show(done.json(opts.dryRun), "")
}

// awaitUnchanged waits for a file whose preview has no changes. A file with checks is still sent, conditional on the previewed etags,
// because only that repeats the checks that have failed.
func awaitUnchanged(s *session.Session, reqs []*doproxyv1.ApplyRequest, previewed applyResult, opts *applyOptions) (applyResult, error) {
	hasChecks := func(req *doproxyv1.ApplyRequest) bool { return len(req.GetPool().GetRollout().GetChecks()) > 0 }
	if s.Op == "restore" || !slices.ContainsFunc(reqs, hasChecks) {
		return previewed, awaitFile(s, previewed, opts)
	}

	for _, req := range reqs {
		req.Etag = previewed.etags[objectName(req)]
	}
	done, err := applyAll(s, reqs, false)
	if err != nil {
		return done, err
	}
	return done, awaitFile(s, done, opts)
}

// withLine prefixes an error with the file and line of the first field that the cluster rejected.
func withLine(s *session.Session, doc *session.Document, err error) error {
	for _, detail := range status.Convert(err).Details() {
		request, _ := detail.(*errdetails.BadRequest)
		if len(request.GetFieldViolations()) == 0 {
			continue
		}
		if at := doc.Locate(request.GetFieldViolations()[0].GetField()); at != "" {
			f := s.Fail(err)
			f.Err = clierr.Prefix(at+": ", f.Err)
			return f
		}
	}
	return err
}

// preview shows a dry run if one was requested. In a terminal it also shows disruptive changes, and then sets opts.ask.
func preview(s *session.Session, reqs []*doproxyv1.ApplyRequest, opts *applyOptions) (applyResult, error) {
	if !opts.dryRun && !opts.ask && (opts.yes || !canAsk(s, opts)) {
		return applyResult{}, nil
	}
	done, err := applyAll(s, reqs, true)
	if opts.ask = opts.ask || done.isDisruptive(); !opts.dryRun && !opts.ask {
		return applyResult{}, err // nothing is shown, so the change does not depend on it
	}
	done.print(s, false)
	if err == nil {
		noteOmittedPools(s, done)
	}
	return done, err
}

// applyPreviewed applies the requests, conditional on any previewed etags, and waits unless --no-wait is set.
func applyPreviewed(s *session.Session, reqs []*doproxyv1.ApplyRequest, previewed applyResult, opts *applyOptions) (applyResult, error) {
	isUnmarked := func(req *doproxyv1.ApplyRequest) bool { return req.GetPool() != nil && !req.GetFromBackup() }
	servingOnly := s.Op == "restore" && (opts.origin.takeOver != nil || slices.ContainsFunc(reqs, isUnmarked))
	for _, req := range reqs {
		req.Etag = previewed.etags[objectName(req)]
		req.AwaitServingOnly = servingOnly && previewed.supportsServingOnly && req.GetPool() != nil
		if err := checkBackupKey(s, req.GetSettings().GetBackups(), opts.yes); err != nil {
			return applyResult{}, err
		}
	}
	done, err := applyAll(s, reqs, false)
	if err == nil {
		err = restoreWithdrawals(s, opts.recoveryData)
	}
	if servingOnly && !previewed.supportsServingOnly { // an older agent has planned the waits of an apply
		done.operation = ""
	}
	done.print(s, err == nil && opts.wait())
	if err == nil && !opts.ask { // otherwise the preview has named them
		noteOmittedPools(s, done)
	}
	switch {
	case opts.ask && clierr.ExitOf(status.Code(err)) == clierr.ExitStale:
		return done, s.Fail(err, "run the command again and review the new plan")
	case err == nil && opts.wait():
		err = awaitFile(s, done, opts)
	}
	return done, err
}

// canAsk reports whether the command can prompt.
func canAsk(s *session.Session, opts *applyOptions) bool {
	return s.Format != "json" && opts.file != "-" && s.Options.Interactive(s.In)
}

// describeContents summarizes a document for the confirmation prompt.
func describeContents(doc *session.Document) string {
	var list []string
	if n := len(doc.Pools); n > 0 {
		list = append(list, prose.CountAs(n, "pool", "pools"))
	}
	if doc.Settings != nil {
		list = append(list, "the settings")
	}
	return view.List(list)
}

// applyRequests returns one request per object, settings first.
func applyRequests(doc *session.Document) []*doproxyv1.ApplyRequest {
	var reqs []*doproxyv1.ApplyRequest
	if doc.Settings != nil {
		reqs = append(reqs, &doproxyv1.ApplyRequest{Object: &doproxyv1.ApplyRequest_Settings{Settings: doc.Settings}})
	}
	for _, pool := range doc.Pools {
		reqs = append(reqs, &doproxyv1.ApplyRequest{Object: &doproxyv1.ApplyRequest_Pool{Pool: pool}})
	}
	return reqs
}

// objectName returns the resource name of a request's object.
func objectName(req *doproxyv1.ApplyRequest) string {
	if pool := req.GetPool(); pool != nil {
		return pool.GetName()
	}
	return api.SettingsName
}

// applyResult holds the changes of an apply or its dry run.
type applyResult struct {
	settings *doproxyv1.SettingsChange // nil if the file has no settings
	pools    []*doproxyv1.PoolChange
	etags    map[string]string // before the change, by objectName
	// hasDesired records, by pool name, whether the file sets the size.
	hasDesired map[string]bool
	requested  *doproxyv1.Settings // as in the file
	// isDeploy makes a paused rollout an error even if only the credentials changed.
	isDeploy bool
	isDryRun bool
	// operation is empty after a dry run, and with an older agent.
	operation string
	// supportsServingOnly is set by the dry run of an agent that knows ApplyRequest.await_serving_only.
	supportsServingOnly bool
	// evidence is filled in by the wait, which has a copy of the result. It is nil if nothing was sent.
	evidence *[]*doproxyv1.Evidence
}

// hasChanges reports whether any pool or setting changed.
func (a applyResult) hasChanges() bool {
	return slices.ContainsFunc(a.pools, change.IsChanged) || len(a.settings.GetChanges()) > 0
}

// isDisruptive reports whether any warning requires confirmation.
func (a applyResult) isDisruptive() bool {
	return slices.ContainsFunc(a.settings.GetSettings().GetWarnings(), (*doproxyv1.SettingsWarning).GetDisruptive) ||
		slices.ContainsFunc(a.pools, func(p *doproxyv1.PoolChange) bool {
			return slices.ContainsFunc(p.GetPool().GetWarnings(), (*doproxyv1.PoolWarning).GetDisruptive)
		})
}

func (a applyResult) json(dryRun bool) any {
	return struct {
		DryRun   bool `json:"dry_run"`
		Applied  any  `json:"applied"`
		Settings any  `json:"settings"`
		Evidence any  `json:"evidence"`
	}{dryRun, output.ProtoList(a.pools), output.OrNull(a.settings), output.ProtoList(*cmp.Or(a.evidence, new([]*doproxyv1.Evidence)))}
}

// applyAll applies or validates all requests in one call. With an error, it returns the results received before it.
func applyAll(s *session.Session, reqs []*doproxyv1.ApplyRequest, validate bool) (applyResult, error) {
	answers := map[string]*doproxyv1.ApplyResponse{}
	e := client.Changing // the client adds a request ID
	e.Attempt += time.Duration(len(reqs)) * client.AnswerTime / 100
	for _, req := range reqs {
		if req.GetPool().GetTemplate().GetContainer() != nil {
			e.Attempt += registry.Timeout
		}
	}
	for _, req := range reqs {
		req.ValidateOnly = validate
	}
	err := s.Try(s.Ctx, e, func(ctx context.Context, _ func()) error { return exchange(ctx, s, reqs, answers) })
	if !validate && client.DoubtOf(err) != nil {
		err = s.FailUncertain("doproxy events", err)
	}
	done := applyResult{etags: map[string]string{}, hasDesired: map[string]bool{}, isDryRun: validate, evidence: new([]*doproxyv1.Evidence)}
	for _, req := range reqs { // in the order of the file
		name := objectName(req)
		answer := answers[name]
		if answer == nil {
			continue
		}
		done.etags[name] = answer.GetPreviousEtag()
		done.operation = cmp.Or(done.operation, answer.GetOperation())
		done.supportsServingOnly = answer.GetSupportsAwaitServingOnly()
		if res := answer.GetSettings(); res != nil {
			done.settings, done.requested = res, req.GetSettings()
			continue
		}
		done.pools = append(done.pools, answer.GetPool())
		done.hasDesired[name] = req.GetPool().Desired != nil
	}
	return done, err
}

// exchange sends the requests in one stream, and adds the responses that answers lacks, by objectName.
func exchange(ctx context.Context, s *session.Session, reqs []*doproxyv1.ApplyRequest, answers map[string]*doproxyv1.ApplyResponse) error {
	stream, err := s.Apply(ctx)
	if err != nil {
		return err
	}
	for _, req := range reqs {
		if err := stream.Send(req); errors.Is(err, io.EOF) {
			break // Recv returns the cause
		} else if err != nil {
			return err // CloseSend would apply a partial file
		}
	}
	_ = stream.CloseSend()

	for {
		answer, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		name := cmp.Or(answer.GetPool().GetPool().GetName(), api.SettingsName)
		if answers[name] == nil { // a retry would report no changes
			answers[name] = answer
		}
	}
}
