package dropletcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/fleet"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// importPoll is the polling interval of an import.
const importPoll = 500 * time.Millisecond

// importOptions holds the arguments of `doproxy droplet import`.
type importOptions struct {
	// Pool is the destination, optional if there is only one pool.
	Pool string
	// IDs holds at least one DigitalOcean droplet ID.
	IDs []int64
	// DryRun checks the request and changes nothing.
	DryRun bool
	// NoWait returns once the request is stored.
	NoWait bool
	// Yes imports droplets without the pool's tag, without prompting.
	Yes bool
	// Unprotected disables deletion protection.
	Unprotected bool
}

func importDroplets(s *session.Session, opts importOptions) error {
	brief := opts.DryRun || opts.NoWait
	reported := session.NewRecentIDs(10_000)
	if !brief {
		// Earlier events do not belong to this import.
		if err := s.MarkStoredEvents(reported); err != nil {
			return err
		}
	}
	req := &doproxyv1.ImportDropletsRequest{
		Parent: output.PoolName(opts.Pool), Ids: opts.IDs, ValidateOnly: opts.DryRun, Untagged: opts.Yes, Unprotected: opts.Unprotected,
	}
	res, err := requestImport(s, req)
	if err != nil {
		return err
	}
	pool := output.PoolID(output.Sanitize(res.GetPool().GetName()))
	for _, id := range res.GetImporting() {
		switch {
		case opts.DryRun:
			s.Print(fmt.Sprintf("%d would be imported into %s.\n", id, pool))
		case opts.NoWait:
			s.Print(fmt.Sprintf("Requested: import %d into %s.\n", id, pool))
		}
	}
	if known := len(opts.IDs) - len(res.GetImporting()); known > 0 {
		s.Print(fmt.Sprintf("%d in the inventory already.\n", known))
	}
	if opts.DryRun {
		s.Print(render.ForecastText(s.Style, res.GetForecast()))
	}
	f := &importer{Session: s, reported: reported, pool: pool, waiting: slices.Clone(res.GetImporting()), imported: []int64{},
		refused: []rejectedImport{}}
	if !brief {
		if err := f.follow(); err != nil {
			return err
		}
		if err := f.confirm(req); err != nil {
			return err
		}
	}
	out := map[string]any{"dry_run": opts.DryRun, "requested": output.ProtoJSON(res), "imported": f.imported, "refused": f.refused}
	if err := s.Show(out, ""); err != nil {
		return err
	}
	return f.failure()
}

func requestImport(s *session.Session, req *doproxyv1.ImportDropletsRequest) (*doproxyv1.ImportDropletsResponse, error) {
	e := client.Retry{Repeat: true, Persist: true, Attempt: 6 * client.AnswerTime}
	return s.ImportDroplets(s.Ctx, req, e)
}

// confirm prompts for the droplets that lack the pool's tag and imports them. Without a terminal they are rejected.
func (f *importer) confirm(req *doproxyv1.ImportDropletsRequest) error {
	if len(f.unconfirmed) == 0 {
		return nil
	}
	if f.Format == "json" || !f.Options.Interactive(f.In) {
		f.refused = append(f.refused, f.unconfirmed...)
		return nil
	}
	req.Ids, req.Untagged = nil, true
	for _, u := range f.unconfirmed {
		fmt.Fprintf(f.ErrOut, "%d: %s\n", u.ID, u.Reason)
		req.Ids = append(req.Ids, u.ID)
	}
	question := fmt.Sprintf("Import %s into %s anyway?", output.TheseDroplets(len(req.Ids)), f.pool)
	if err := f.Confirm(question, importYes); err != nil {
		f.refused = append(f.refused, f.unconfirmed...) // others may have been imported
		return f.Ctx.Err()
	}
	res, err := requestImport(f.Session, req)
	if err != nil {
		return err
	}
	f.unconfirmed, f.waiting = nil, slices.Clone(res.GetImporting())
	return f.follow()
}

const importYes = "check the droplets at DigitalOcean, then add --yes or give them the pool's tag"

// importer tracks an import in progress.
type importer struct {
	*session.Session
	pool     string
	reported *session.RecentIDs // events already handled
	waiting  []int64            // neither serving nor rejected yet
	seen     map[int64]bool     // seen in the inventory
	imported []int64            // serving
	refused  []rejectedImport   // rejected
	// unconfirmed lists the droplets that need confirmation.
	unconfirmed []rejectedImport
}

type rejectedImport struct {
	ID     int64  `json:"id"`
	Reason string `json:"reason"`
	exit   int
}

// follow polls until no droplet is pending.
func (f *importer) follow() error {
	if len(f.waiting) > 0 && !f.Flags.NoProgress && f.Format != "json" {
		fmt.Fprintf(f.ErrOut, "%s: importing %s\n", f.pool, view.Counted(int32(len(f.waiting)), "droplet"))
	}
	f.seen = map[int64]bool{}
	for len(f.waiting) > 0 {
		err := f.poll()
		if err == nil && len(f.waiting) > 0 {
			select {
			case <-f.Ctx.Done():
				err = context.Cause(f.Ctx)
			case <-time.After(importPoll):
			}
		}
		if err != nil {
			failure := f.Fail(err)
			if g := (*clierr.Failure)(nil); errors.As(failure, &g) {
				g.Err = clierr.Prefix("stopped waiting, but the operation continues: ", g.Err)
				g.Fix = append(g.Fix, "check progress with `doproxy droplet list` or `doproxy events -f`")
			}
			return failure
		}
	}
	return nil
}

// poll records which pending droplets are now serving or rejected.
func (f *importer) poll() error {
	e := client.Reading
	e.Persist = true
	events, err := f.Events(&doproxyv1.ListEventsRequest{}, e)
	if err != nil {
		return err
	}
	for _, event := range events {
		if f.reported.Add(event.GetId()) {
			f.handleEvent(event)
		}
	}
	droplets, err := f.Droplets("pools/" + f.pool)
	if err != nil {
		return err
	}
	there := map[int64]bool{}
	for _, d := range droplets.GetDroplets() {
		isLeaving := d.GetPhase() == doproxyv1.Phase_PHASE_DRAINING || d.GetPhase() == doproxyv1.Phase_PHASE_DELETING
		if id := d.GetId(); id != 0 && !isLeaving {
			there[id], f.seen[id] = true, true
			isServing := d.GetPhase() == doproxyv1.Phase_PHASE_SERVING && d.GetNodesServing() >= d.GetNodesLive()
			if isServing && f.drop(id) {
				f.imported = append(f.imported, id)
				f.Print(fmt.Sprintf("Success: %d imported and added to backend.\n", id))
			}
		}
	}
	for _, id := range slices.Clone(f.waiting) {
		if f.seen[id] && !there[id] {
			f.reject(id, "it was removed before it started serving", clierr.ExitStale)
		}
	}
	return nil
}

// handleEvent processes an event that occurred after the request.
func (f *importer) handleEvent(e *doproxyv1.Event) {
	if output.PoolID(e.GetPool()) != f.pool {
		return
	}
	id, _ := strconv.ParseInt(e.GetParameters()[fleet.ParameterDropletID], 10, 64)
	reason := output.Sanitize(e.GetParameters()[fleet.ParameterReason])
	switch inventory.EventType(e.GetType()) {
	case fleet.EventImportUnconfirmed:
		if f.drop(id) {
			f.unconfirmed = append(f.unconfirmed, rejectedImport{id, reason, clierr.ExitUsage})
		}
	case fleet.EventImportRefused:
		exit := clierr.ExitRefused
		if e.GetParameters()[fleet.ParameterMissing] == "true" {
			exit = clierr.ExitNotFound
		}
		f.reject(id, reason, exit)
	case fleet.EventImportWaiting:
		if f.Format != "json" {
			f.Warnf("import: %s", output.Sanitize(e.GetMessage()))
		}
	}
}

func (f *importer) reject(id int64, reason string, exit int) {
	if f.drop(id) {
		f.refused = append(f.refused, rejectedImport{id, reason, exit})
	}
}

// drop removes id from the pending droplets and reports whether it was pending.
func (f *importer) drop(id int64) bool {
	i := slices.Index(f.waiting, id)
	if i >= 0 {
		f.waiting = slices.Delete(f.waiting, i, i+1)
	}
	return i >= 0
}

// failure returns an error with one line per rejected droplet, or nil.
func (f *importer) failure() error {
	if len(f.refused) == 0 {
		return nil
	}
	lines, exit := make([]string, len(f.refused)), f.refused[0].exit
	for i, r := range f.refused {
		lines[i] = fmt.Sprintf("%d was not imported into %s: %s", r.ID, f.pool, r.Reason)
		if r.exit != exit {
			exit = clierr.ExitRefused
		}
	}
	failure := clierr.New(exit, errors.New(strings.Join(lines, "\n")))
	failure.Op = f.Op
	if len(f.unconfirmed) > 0 {
		failure.Fix = []string{importYes}
	}
	return failure
}
