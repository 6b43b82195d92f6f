package applycmd

import (
	"github.com/spf13/cobra"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/session"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// fileOptions configure what apply and restore share.
type fileOptions struct {
	file   string
	dryRun bool
	wait   func() bool
	// ask previews the change and prompts unless yes is set. The change is then conditional on the previewed etags.
	ask, yes      bool
	noTerminalFix string // the fix to suggest when prompting is impossible
	target        string // source and destination, for another cluster's backup
	origin        originOptions
	// removesSafeguards accepts every removal, also those that the file does not name.
	removesSafeguards bool
}

func (o *fileOptions) flags(cmd *cobra.Command) {
	cmd.Flags().VarP((*command.OneFile)(&o.file), "file", "f", "same as the argument `FILE`, which is - for standard input")
	_ = cmd.MarkFlagFilename("file", "yml", "yaml", "json")
	command.DryRunFlag(cmd, &o.dryRun, "show the diff, its effect and its cost")
	command.RemoveSafeguardsFlag(cmd, &o.removesSafeguards)
	o.wait = command.WaitFlags(cmd)
}

// prompts reports whether the command needs a confirmation before it changes anything.
func (o *fileOptions) prompts() bool { return o.ask && !o.yes && !o.dryRun }

// checkPrompt rejects a command that would read both its file and a confirmation from standard input.
func (o *fileOptions) checkPrompt(s *session.Session) error {
	if o.file != "-" || !o.prompts() {
		return nil
	}
	return clierr.Usagef("%s -f - cannot prompt while it reads the file from standard input: preview with --dry-run, then %s", s.Op,
		o.noTerminalFix)
}

// canAsk reports whether the command can prompt.
func canAsk(s *session.Session, opts *fileOptions) bool {
	return s.Format != "json" && opts.file != "-" && s.Options.Interactive(s.In)
}

// fileChange takes a file through the steps that apply and restore share: preview, confirm, send and report.
type fileChange struct {
	s    *session.Session
	opts *fileOptions
	doc  *session.Document
	reqs []*doproxyv1.ApplyRequest
	// refusal is the cluster's rejection of removed safeguards, which only a confirmation overrides.
	refusal error
}

// newFileChange takes out of a document what this cluster must not adopt from a backup, and makes requests of the rest.
func newFileChange(s *session.Session, doc *session.Document, opts *fileOptions) (*fileChange, error) {
	if err := checkOrigin(s, doc, opts); err != nil {
		return nil, err
	}
	if err := keepBackupSettings(s, doc, &opts.origin); err != nil {
		return nil, err
	}
	f := &fileChange{s: s, opts: opts, doc: doc, reqs: applyRequests(doc)}
	f.acceptRemovals(opts.removesSafeguards)
	return f, nil
}

func (f *fileChange) acceptRemovals(accepts bool) {
	for _, req := range f.reqs {
		req.RemoveSafeguards = accepts
	}
}

// validate is a dry run. If the cluster rejects the removal of safeguards, it sets refusal, and returns the result with that removal.
func (f *fileChange) validate() (applyResult, error) {
	previewed, err := applyAll(f.s, f.reqs, true)
	if client.ReasonOf(err) != api.ReasonSafeguardRemoved {
		return previewed, err
	}

	f.refusal = err
	f.acceptRemovals(true)
	defer f.acceptRemovals(false)
	return applyAll(f.s, f.reqs, true)
}

// preview shows a dry run if one was requested. In a terminal it also shows disruptive changes, and then sets opts.ask. If it shows
// nothing, its result is empty, so that the change does not depend on it.
func (f *fileChange) preview() (applyResult, error) {
	isRequested := f.opts.dryRun || f.opts.ask
	mayPrompt := !f.opts.yes && canAsk(f.s, f.opts)
	if !isRequested && !mayPrompt {
		return applyResult{}, nil
	}

	previewed, err := f.validate()
	if previewed.isDisruptive() || f.refusal != nil {
		f.opts.ask = true
	} else if !isRequested {
		return applyResult{}, f.withLine(err)
	}

	previewed.print(f.s, false)
	if err != nil {
		return previewed, f.withLine(err)
	}
	if willPrompt := mayPrompt && !f.opts.dryRun; f.refusal != nil && !willPrompt {
		return previewed, f.refusal
	}
	noteOmittedPools(f.s, previewed)
	return previewed, nil
}

// confirm prompts if the options require it. verb begins the question.
func (f *fileChange) confirm(verb string) error {
	if !f.opts.prompts() {
		return nil
	}
	question := verb + " " + describeContents(f.doc) + f.opts.target
	if f.refusal != nil {
		question += ", and remove the safeguards named above"
		f.acceptRemovals(true) // nothing is sent without a yes
	}
	return f.s.Confirm(question+"?", "preview with --dry-run, then "+f.opts.noTerminalFix)
}

// send makes the change, conditional on any previewed etags. With an error, it returns the results received before it.
func (f *fileChange) send(etags map[string]string) (applyResult, error) {
	for _, req := range f.reqs {
		if err := checkBackupKey(f.s, req.GetSettings().GetBackups(), f.opts.yes); err != nil {
			return applyResult{}, err
		}
	}

	f.requireEtags(etags)
	return applyAll(f.s, f.reqs, false)
}

// sendUnchanged sends a file whose preview has no changes, to get an operation: an earlier change may not be in effect yet, or may have
// failed. The user has confirmed nothing, so it leaves out the sizes, which would release the droplets that the scale-in guard holds.
func (f *fileChange) sendUnchanged(previewed applyResult) (applyResult, error) {
	for _, req := range f.reqs {
		if p := req.GetPool(); p != nil {
			p.Desired = nil
		}
	}

	f.requireEtags(previewed.etags)
	return applyAll(f.s, f.reqs, false)
}

// requireEtags makes each request conditional on the etag of its object, if there is one.
func (f *fileChange) requireEtags(etags map[string]string) {
	for _, req := range f.reqs {
		req.Etag = etags[objectName(req)]
	}
}

// report prints what send has changed, and returns its error with a fix or a line of the file.
func (f *fileChange) report(done applyResult, err error) error {
	done.print(f.s, err == nil && f.opts.wait())

	wasPreviewed := f.opts.ask
	if wasPreviewed && clierr.ExitOf(status.Code(err)) == clierr.ExitStale {
		err = f.s.Fail(err, "run the command again and review the new plan")
	}
	if err != nil {
		return f.withLine(err)
	}

	if !wasPreviewed { // otherwise the preview has named them
		noteOmittedPools(f.s, done)
	}
	return nil
}

// withLine prefixes an error with the file and line of the first field that the cluster rejected. err may be nil.
func (f *fileChange) withLine(err error) error {
	for _, detail := range status.Convert(err).Details() {
		request, _ := detail.(*errdetails.BadRequest)
		if len(request.GetFieldViolations()) == 0 {
			continue
		}
		if at := f.doc.Locate(request.GetFieldViolations()[0].GetField()); at != "" {
			failure := f.s.Fail(err)
			failure.Err = clierr.Prefix(at+": ", failure.Err)
			return failure
		}
	}
	return err
}
