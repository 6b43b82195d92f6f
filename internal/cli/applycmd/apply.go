package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/config"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"

	"github.com/doproxy/doproxy/api"
)

func (c *commands) applyCommand() *cobra.Command {
	how := applying{question: "Apply", unasked: "omit --ask"}
	cmd := &cobra.Command{
		Use: "apply -f FILE", GroupID: groupPools,
		Short: "Create or update pools and settings from a file",
		Long: `Create or update the pools and cluster settings (limits:, ingress:) in a YAML file.
The whole file is validated before anything changes, so pools can swap hosts and paths.
Anything that is not in the file is left unchanged. The command waits until the pools
and every HAProxy match the file; Ctrl-C stops waiting but does not cancel the change.

The exit code is 0 only when the cluster serves what the file specifies, even if an
earlier run made the change. The exceptions, which apply reports, are a rollout with a
manual start and an unrelated change to a paused pool.

Each section in the file replaces the stored section as a whole. If that disables
failover or HTTPS, or has a similar effect, apply warns and, in a terminal, asks first.

A backend change (routing, health checks, sticky sessions) goes to one load balancer
first, and to the others after 30 s without problems. Otherwise it is rolled back.`,
		Example: "  doproxy apply -f doproxy.yml --dry-run\n  doproxy apply -f - < pools.yml",
	}
	how.flags(cmd)
	cmd.Flags().BoolVar(&how.ask, "ask", false, "show the plan as --dry-run does, ask for confirmation, then apply exactly that plan")
	yesFlag(cmd, &how.yes)
	cmd.Flags().BoolVar(&how.atOnce, "at-once", false, "change the backend on all load balancers at the same time")
	cmd.RunE = c.run(func(s *session, _ []string) error { return s.applyFile(&how) })
	return cmd
}

// oneFile is the value of a flag that names a file. A second one is an error: the last
// of them alone would count, and the others pass unseen.
type oneFile string

// String implements pflag.Value.
func (f *oneFile) String() string { return string(*f) }

// Type implements pflag.Value.
func (*oneFile) Type() string { return "string" }

// Set implements pflag.Value.
func (f *oneFile) Set(name string) error {
	if *f != "" {
		return fmt.Errorf("already set to %s: pass one file, or combine both with a --- line between them", *f)
	}
	*f = oneFile(name)
	return nil
}

func (s *session) readDocument(file string) (*Document, error) {
	name, in := file, s.in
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
	doc, err := s.opts.Parse(name, data)
	if err == nil && len(doc.Pools) == 0 && doc.Settings == nil {
		err = fmt.Errorf("%s defines no pools or settings: add pools, limits or ingress", name)
	}
	if err != nil {
		return nil, err
	}
	for _, warning := range doc.Warnings {
		s.warnf("%s", clean(warning))
	}
	return doc, nil
}

// applying says how a document is applied.
type applying struct {
	question string
	unasked  string // how to call the command where nobody can answer
	target   string // of a backup of another cluster: which that is, and where it goes
	file     string
	dryRun   bool
	// ask shows what would change first, and asks unless yes is set. What was shown
	// is done then, or nothing.
	ask, yes bool
	wait     func() bool
	atOnce   bool // all nodes get changed backends at the same time
}

func (a *applying) flags(cmd *cobra.Command) {
	cmd.Flags().VarP((*oneFile)(&a.file), "file", "f", "`FILE` to read, or - for standard input")
	_ = cmd.MarkFlagFilename("file", "yml", "yaml", "json")
	dryRunFlag(cmd, &a.dryRun, "show the diff, its effect and its cost")
	a.wait = waitFlags(cmd)
}

func (s *session) applyFile(how *applying) error {
	if how.file == "" {
		return usage("%s requires -f FILE (- for standard input)", s.op)
	}
	if how.file == "-" && how.ask && !how.yes && !how.dryRun {
		return usage("%s -f - cannot prompt while it reads the file from standard input: preview with --dry-run, then %s", s.op, how.unasked)
	}
	doc, err := s.readDocument(how.file)
	if err != nil {
		return &Failure{Op: s.op, Err: err, Exit: ExitUsage}
	}
	if err := s.checkOrigin(doc, how); err != nil {
		return err
	}
	reqs := applyRequests(doc)
	for _, req := range reqs {
		req.AtOnce = how.atOnce
	}
	if s.op != "restore" {
		if doc.Certificates != nil {
			s.warnf("%s ignores the certificates in %s: use `doproxy restore` to restore them", s.op, clean(how.file))
		}
		doc.Certificates, doc.RecoveryData = nil, ""
	}
	done, err := s.preview(reqs, how)
	if err != nil {
		return err
	}
	hasSecrets, err := s.restoreSecrets(doc, true)
	switch {
	case err != nil:
		return err
	case how.dryRun:
	case how.ask && !done.changes() && !hasSecrets:
		s.tell("Nothing to " + s.op + ": the cluster already matches " + clean(how.file) + ".\n")
		if how.wait() {
			if err := s.awaitApplied(done); err != nil {
				return err
			}
		}
	default:
		if how.ask && !how.yes {
			if err := s.agree(how.question+" "+parts(doc)+how.target+"?", "preview with --dry-run, then "+how.unasked); err != nil {
				return err
			}
		}
		if hasSecrets {
			if _, err := s.restoreSecrets(doc, false); err != nil {
				return err
			}
		}
		if doc.RecoveryData != "" {
			done.etags = nil // they depend on the cluster's hash key, which was restored
		}
		if done, err = s.applyShown(reqs, done.etags, how); err != nil {
			return err
		}
	}
	return s.show(done.json(how.dryRun), "")
}

// preview shows what the requests would change, if that was asked for. In a terminal it also looks for disruptive changes, and then shows
// them and sets how.ask.
func (s *session) preview(reqs []*doproxyv1.ApplyRequest, how *applying) (applied, error) {
	if !how.dryRun && !how.ask && (how.yes || !s.canAsk(how)) {
		return applied{}, nil
	}
	var text strings.Builder
	done, err := s.applyAll(reqs, true, func(part string) { text.WriteString(part) })
	if how.ask = how.ask || done.isDisruptive(); !how.dryRun && !how.ask {
		return applied{}, err // nothing is shown, so the change does not depend on it
	}
	s.tell(text.String())
	if err == nil {
		s.noteOmittedPools(done)
	}
	return done, err
}

// applyShown makes the change that was shown for these etags, or none, and follows it.
func (s *session) applyShown(reqs []*doproxyv1.ApplyRequest, etags map[string]string, how *applying) (applied, error) {
	for _, req := range reqs {
		req.Etag = etags[objectName(req)]
	}
	done, err := s.applyAll(reqs, false, s.tell)
	if err == nil && !how.ask { // otherwise the preview has named them
		s.noteOmittedPools(done)
	}
	switch {
	case how.ask && exitOf(status.Code(err)) == ExitStale:
		return done, s.fail(err, "run the command again and review the new plan")
	case err == nil && how.wait():
		err = s.awaitApplied(done)
	}
	return done, err
}

// canAsk reports whether a person can answer a question about the file.
func (s *session) canAsk(how *applying) bool {
	return s.format != "json" && how.file != "-" && s.opts.Interactive(s.in)
}

// tell writes for people.
func (s *session) tell(text string) {
	if s.format != "json" {
		_, _ = io.WriteString(s.out, text)
	}
}

// httpsHint says where to follow certificate orders after a change to ingress.https, because apply does not wait for them.
func httpsHint(res *doproxyv1.SettingsChange, dryRun bool) string {
	isHTTPS := func(c *doproxyv1.FieldChange) bool { return strings.HasPrefix(c.GetField(), "ingress.https") }
	if dryRun || res.GetSettings().GetIngress().GetHttps() == nil || !slices.ContainsFunc(res.GetChanges(), isHTTPS) {
		return ""
	}
	return "  certificates are ordered in the background: check `doproxy https`\n"
}

// parts names what a document holds.
func parts(doc *Document) string {
	var list []string
	if n := len(doc.Pools); n > 0 {
		list = append(list, countedAs(n, "pool", "pools"))
	}
	if doc.Settings != nil {
		list = append(list, "the settings")
	}
	return listed(list)
}

// applyRequests are what a document asks for, the settings first.
func applyRequests(doc *Document) []*doproxyv1.ApplyRequest {
	var reqs []*doproxyv1.ApplyRequest
	if doc.Settings != nil {
		reqs = append(reqs, &doproxyv1.ApplyRequest{Object: &doproxyv1.ApplyRequest_Settings{Settings: doc.Settings}})
	}
	for _, pool := range doc.Pools {
		reqs = append(reqs, &doproxyv1.ApplyRequest{Object: &doproxyv1.ApplyRequest_Pool{Pool: pool}})
	}
	return reqs
}

// objectName names the object of a request.
func objectName(req *doproxyv1.ApplyRequest) string {
	if pool := req.GetPool(); pool != nil {
		return pool.GetName()
	}
	return api.SettingsName
}

// applied is what an apply changed, or would.
type applied struct {
	settings *doproxyv1.SettingsChange // nil: not asked for
	pools    []*doproxyv1.PoolChange
	etags    map[string]string // from before, by objectName
	// hasDesired says by name whether the file sets a pool's size.
	hasDesired map[string]bool
}

// changes tells whether anything differs.
func (a applied) changes() bool {
	for _, p := range a.pools {
		if p.GetCreated() || len(p.GetChanges()) > 0 {
			return true
		}
	}
	return len(a.settings.GetChanges()) > 0
}

// isDisruptive reports whether a warning deserves a question before the change.
func (a applied) isDisruptive() bool {
	return slices.ContainsFunc(a.settings.GetSettings().GetWarnings(), (*doproxyv1.SettingsWarning).GetDisruptive) ||
		slices.ContainsFunc(a.pools, func(p *doproxyv1.PoolChange) bool {
			return slices.ContainsFunc(p.GetPool().GetWarnings(), (*doproxyv1.PoolWarning).GetDisruptive)
		})
}

func (a applied) json(dryRun bool) any {
	return struct {
		DryRun   bool `json:"dry_run"`
		Applied  any  `json:"applied"`
		Settings any  `json:"settings"`
	}{dryRun, protoList(a.pools), orNull(a.settings)}
}

// applyAll has the cluster take all requests together, or only check them, and
// shows what came of each: also of those that were done before an error.
func (s *session) applyAll(reqs []*doproxyv1.ApplyRequest, validate bool, tell func(string)) (applied, error) {
	answers := map[string]*doproxyv1.ApplyResponse{}
	e := client.Changing // a second time, what is as asked already is left as it is
	e.Attempt += time.Duration(len(reqs)) * client.AnswerTime / 100
	err := s.Try(s.ctx, e, func(ctx context.Context, _ func()) error {
		stream, err := s.Apply(ctx)
		if err != nil {
			return err
		}
		for _, req := range reqs {
			req.ValidateOnly = validate
			if err := stream.Send(req); errors.Is(err, io.EOF) {
				break // Recv says why
			} else if err != nil {
				return err // what was sent is not to be applied without the rest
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
			name := api.SettingsName
			if answer.GetPool() != nil {
				name = answer.GetPool().GetPool().GetName()
			}
			if answers[name] == nil { // the first one tells what changed
				answers[name] = answer
			}
		}
	})
	done := applied{etags: map[string]string{}, hasDesired: map[string]bool{}}
	for _, req := range reqs { // in the order of the file
		name := objectName(req)
		answer := answers[name]
		if answer == nil {
			continue
		}
		done.etags[name] = answer.GetPreviousEtag()
		if res := answer.GetSettings(); res != nil {
			done.settings = res
			tell(settingsText(s.style, res, validate) + ordersText(res.GetCertificateHosts()) + httpsHint(res, validate))
			continue
		}
		res := answer.GetPool()
		done.pools = append(done.pools, res)
		done.hasDesired[name] = req.GetPool().Desired != nil
		text := applyText(s.style, res, validate) + warningsText(s.style, res.GetPool())
		if validate && (res.GetCreated() || len(res.GetChanges()) > 0) {
			text += forecastText(s.style, res.GetForecast()) + ordersText(res.GetCertificateHosts())
		}
		tell(text)
	}
	return done, err
}
