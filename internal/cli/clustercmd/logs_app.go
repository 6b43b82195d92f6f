package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const (
	maxAppLogLines = 1000
	// listedDroplets is how many droplets of a release a notice names.
	listedDroplets = 10
)

// runAppLogs shows the containers' output. flags holds the options that it shares with the access log. release may be zero.
func runAppLogs(s *session.Session, flags *doproxyv1.GetAccessLogRequest, release int64, window logWindow) error {
	switch {
	case filtersRequests(flags):
		return clierr.Usagef("--status, --host, --path and --client filter requests: omit them, or --app")
	case window.isUnlimited:
		flags.Limit = maxAppLogLines
	case flags.GetLimit() > maxAppLogLines:
		return clierr.Usagef("--lines %d is out of range: use 0 to %d with --app", flags.GetLimit(), maxAppLogLines)
	}
	req := &doproxyv1.GetAppLogRequest{Pool: flags.GetPool(), Droplet: flags.GetDroplet(), Generation: release, Limit: &flags.Limit}
	var last *doproxyv1.GetAppLogResponse
	poll := func(ctx context.Context) error {
		res, err := s.GetAppLog(ctx, req)
		if err != nil {
			return err
		}
		warnOfNewErrors(s, last, res)
		if last == nil {
			res.Entries = trimLog(s, res.Entries, window)
			nameReleases(s, res.GetEntries())
		}
		for _, e := range res.GetEntries() {
			printAppLine(s, e)
		}
		last, req.Cursor = res, res.GetCursor()
		return nil
	}
	if err := poll(s.Ctx); err != nil {
		return s.Fail(err)
	}
	if err := explainAppLog(s, last, flags, release, window); err != nil {
		return err
	}
	if flags.GetFollow() {
		return followLogs(s, poll)
	}
	return nil
}

func warnOfNewErrors(s *session.Session, last, res *doproxyv1.GetAppLogResponse) {
	for droplet, reason := range lists.ByKey(res.GetErrors()) {
		if last.GetErrors()[droplet] == "" {
			s.Warnf("%s: %s", droplet, reason)
		}
	}
}

// nameReleases says which droplets have which release, if plain output mixes several. Scripts rely on its columns, so it gets no other.
func nameReleases(s *session.Session, entries []*doproxyv1.AppLogEntry) {
	if s.Format == "json" || s.Format == "table" {
		return
	}
	droplets := map[int64][]string{}
	for _, e := range entries {
		if n := e.GetGeneration(); n > 0 && !slices.Contains(droplets[n], e.GetDroplet()) {
			droplets[n] = append(droplets[n], e.GetDroplet())
		}
	}

	var releases []string
	for n, names := range lists.ByKey(droplets) {
		releases = append(releases, fmt.Sprintf("release %d: %s", n, prose.List(names, listedDroplets)))
	}
	if len(releases) > 1 {
		s.Noticef("%s (select one with --release)", strings.Join(releases, "; "))
	}
}

// explainAppLog follows the first response with the kept log of a failure, or says why there is no output.
func explainAppLog(
	s *session.Session, res *doproxyv1.GetAppLogResponse, flags *doproxyv1.GetAccessLogRequest, release int64, window logWindow,
) error {
	showsKept := flags.GetLimit() > 0 && hasKeptLog(res)
	if showsKept {
		printKeptLog(s, res.GetStartFailure())
	}
	switch {
	case res.GetDroplets() == 0 && len(res.GetErrors()) > 0 && !flags.GetFollow():
		return s.Fail(errors.New("no droplet responded"), "check `doproxy status`")
	case showsKept, len(res.GetEntries()) > 0:
	case release > 0 && res.GetDroplets() == 0:
		s.Noticef("release %d has no output: only the last lines of a failed release outlive its droplets", release)
	case !window.start.IsZero():
		s.Noticef("no container has written any output in that time")
	case flags.GetLimit() > 0:
		s.Noticef("no container has written any output yet")
	}
	return nil
}

// hasKeptLog reports whether a failed start has lines that the entries may lack. A droplet that still retries sends its own.
func hasKeptLog(res *doproxyv1.GetAppLogResponse) bool {
	failure := res.GetStartFailure()
	isInEntries := failure.GetRetrying() && len(res.GetEntries()) > 0
	return len(failure.GetLog()) > 0 && !isInEntries
}

// printKeptLog writes to standard error, because these lines lack the time and the droplet that scripts expect of each entry.
func printKeptLog(s *session.Session, failure *doproxyv1.StartFailure) {
	notice := "kept from the last failure: " + failure.GetMessage()
	if s.Format == "json" {
		_ = output.WriteJSONLine(s.ErrOut, map[string]any{"notice": notice, "log": failure.GetLog()})
		return
	}
	s.Noticef("%s", notice)
	fmt.Fprint(s.ErrOut, view.Each(failure.GetLog(), output.LogLine))
}

func filtersRequests(flags *doproxyv1.GetAccessLogRequest) bool {
	return flags.GetStatus()+flags.GetHost()+flags.GetPath()+flags.GetClient() != ""
}

func printAppLine(s *session.Session, e *doproxyv1.AppLogEntry) {
	if s.Format == "json" {
		_ = output.WriteJSONLine(s.Out, output.ProtoJSON(e))
		return
	}
	e = output.Sanitized(e)
	at := e.GetTime().AsTime()
	origin := at.Format("2006-01-02T15:04:05.000Z") + " " + e.GetDroplet()
	if s.Format == "table" {
		release := output.If(e.GetGeneration() > 0, fmt.Sprintf(" (release %d)", e.GetGeneration()), "")
		origin = s.Style.Dim(at.In(s.Options.Now().Location()).Format("15:04:05.000") + " " + e.GetDroplet() + release)
	}
	s.Print(fmt.Sprintln(origin, e.GetText()))
}
