package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/fleet"
	"github.com/doproxy/doproxy/inventory"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// importPoll is how often an import that is followed is looked at.
const importPoll = 500 * time.Millisecond

// ImportOptions is what `doproxy import` is asked for.
type ImportOptions struct {
	// Pool takes the droplets; it may be empty while there is one only.
	Pool string
	// IDs are DigitalOcean's, at least one.
	IDs []int64
	// DryRun checks the request and changes nothing.
	DryRun bool
	// NoWait returns when the request is on record.
	NoWait bool
	// Yes takes also droplets that do not have the pool's tag, without asking.
	Yes bool
	// Unprotected leaves the droplets open to deletion.
	Unprotected bool
}

// Import takes droplets that were made elsewhere into a pool and follows them
// until each serves or was refused. cmd is a command below a root that Add has
// set up: its flags say which node to ask and how to show the answer.
func Import(cmd *cobra.Command, opts Options, what ImportOptions) error {
	opts.setDefaults()
	c := &commands{opts: opts, flags: flagsOf(cmd)}
	return c.run(func(s *session, _ []string) error { return s.importDroplets(what) })(cmd, nil)
}

func (s *session) importDroplets(what ImportOptions) error {
	brief := what.DryRun || what.NoWait
	reported := newRecent(10_000)
	if !brief {
		// What was reported before is not about this import.
		if err := s.skipKept(reported); err != nil {
			return err
		}
	}
	req := &doproxyv1.ImportDropletsRequest{
		Parent: poolName(what.Pool), Ids: what.IDs, ValidateOnly: what.DryRun, Untagged: what.Yes, Unprotected: what.Unprotected,
	}
	res, err := s.askImport(req)
	if err != nil {
		return err
	}
	pool := poolID(clean(res.GetPool().GetName()))
	for _, id := range res.GetImporting() {
		switch {
		case what.DryRun:
			s.tell(fmt.Sprintf("%d would be imported into %s.\n", id, pool))
		case what.NoWait:
			s.tell(fmt.Sprintf("Requested: import %d into %s.\n", id, pool))
		}
	}
	if known := len(what.IDs) - len(res.GetImporting()); known > 0 {
		s.tell(fmt.Sprintf("%d in the inventory already.\n", known))
	}
	if what.DryRun {
		s.tell(forecastText(s.style, res.GetForecast()))
	}
	f := &importing{session: s, reported: reported, pool: pool, waiting: slices.Clone(res.GetImporting()), imported: []int64{},
		refused: []refusedImport{}}
	if !brief {
		if err := f.follow(); err != nil {
			return err
		}
		if err := f.confirm(req); err != nil {
			return err
		}
	}
	out := map[string]any{"dry_run": what.DryRun, "requested": protoJSON(res), "imported": f.imported, "refused": f.refused}
	if err := s.show(out, ""); err != nil {
		return err
	}
	return f.failure()
}

func (s *session) askImport(req *doproxyv1.ImportDropletsRequest) (*doproxyv1.ImportDropletsResponse, error) {
	// Those in the inventory already are left alone: it may be sent twice.
	e := client.Retry{Repeat: true, Persist: true, Attempt: 6 * client.AnswerTime}
	return s.ImportDroplets(s.ctx, req, e)
}

// confirm shows the droplets that do not have the pool's tag, asks, and imports them.
// Where nobody can be asked they are refused.
func (f *importing) confirm(req *doproxyv1.ImportDropletsRequest) error {
	if len(f.unconfirmed) == 0 {
		return nil
	}
	if f.format == "json" || !f.opts.Interactive(f.in) {
		f.refused = append(f.refused, f.unconfirmed...)
		return nil
	}
	req.Ids, req.Untagged = nil, true
	for _, u := range f.unconfirmed {
		fmt.Fprintf(f.err, "%d: %s\n", u.ID, u.Reason)
		req.Ids = append(req.Ids, u.ID)
	}
	question := fmt.Sprintf("Import %s into %s anyway?", theseDroplets(len(req.Ids)), f.pool)
	if err := f.agree(question, importYes); err != nil {
		f.refused = append(f.refused, f.unconfirmed...) // others may have been imported
		return f.ctx.Err()
	}
	res, err := f.askImport(req)
	if err != nil {
		return err
	}
	f.unconfirmed, f.waiting = nil, slices.Clone(res.GetImporting())
	return f.follow()
}

const importYes = "check the droplets at DigitalOcean, then add --yes or give them the pool's tag"

// importing is an import that is followed.
type importing struct {
	*session
	pool     string
	reported *recent         // events
	waiting  []int64         // neither serving nor refused yet
	seen     map[int64]bool  // those that were in the inventory
	imported []int64         // those that serve
	refused  []refusedImport // those that never will
	// unconfirmed are those that need an operator's word first.
	unconfirmed []refusedImport
}

type refusedImport struct {
	ID     int64  `json:"id"`
	Reason string `json:"reason"`
	exit   int
}

// follow looks again and again until nothing is awaited any more.
func (f *importing) follow() error {
	if len(f.waiting) > 0 && !f.flags.noProgress && f.format != "json" {
		fmt.Fprintf(f.err, "%s: importing %s\n", f.pool, counted(int32(len(f.waiting)), "droplet"))
	}
	f.seen = map[int64]bool{}
	for len(f.waiting) > 0 {
		err := f.look()
		if err == nil && len(f.waiting) > 0 {
			select {
			case <-f.ctx.Done():
				err = context.Cause(f.ctx)
			case <-time.After(importPoll):
			}
		}
		if err != nil {
			failure := f.fail(err)
			if g := (*Failure)(nil); errors.As(failure, &g) {
				g.Err = &wrapped{"stopped waiting, but the operation continues: ", g.Err}
				g.Fix = append(g.Fix, "check progress with `doproxy print` or `doproxy watch`")
			}
			return failure
		}
	}
	return nil
}

// look sorts out those that serve by now and those that were refused.
func (f *importing) look() error {
	e := client.Reading
	e.Persist = true
	events, err := f.listEvents(&doproxyv1.ListEventsRequest{}, e)
	if err != nil {
		return err
	}
	for _, event := range events {
		if f.reported.add(event.GetId()) {
			f.event(event)
		}
	}
	droplets, err := f.listDroplets("pools/" + f.pool)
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
				f.tell(fmt.Sprintf("Success: %d imported and added to backend.\n", id))
			}
		}
	}
	for _, id := range slices.Clone(f.waiting) {
		if f.seen[id] && !there[id] {
			f.refuse(id, "it was removed before it started serving", ExitStale)
		}
	}
	return nil
}

// event takes in an event that came after the import was requested.
func (f *importing) event(e *doproxyv1.Event) {
	if poolID(e.GetPool()) != f.pool {
		return
	}
	id, _ := strconv.ParseInt(e.GetParameters()[fleet.ParameterDropletID], 10, 64)
	reason := clean(e.GetParameters()[fleet.ParameterReason])
	switch inventory.EventType(e.GetType()) {
	case fleet.EventImportUnconfirmed:
		if f.drop(id) {
			f.unconfirmed = append(f.unconfirmed, refusedImport{id, reason, ExitUsage})
		}
	case fleet.EventImportRefused:
		exit := ExitRefused
		if e.GetParameters()[fleet.ParameterMissing] == "true" {
			exit = ExitNotFound
		}
		f.refuse(id, reason, exit)
	case fleet.EventImportWaiting:
		if f.format != "json" {
			f.warnf("import: %s", clean(e.GetMessage()))
		}
	}
}

func (f *importing) refuse(id int64, reason string, exit int) {
	if f.drop(id) {
		f.refused = append(f.refused, refusedImport{id, reason, exit})
	}
}

// drop is false when the id is not awaited.
func (f *importing) drop(id int64) bool {
	i := slices.Index(f.waiting, id)
	if i >= 0 {
		f.waiting = slices.Delete(f.waiting, i, i+1)
	}
	return i >= 0
}

// failure has a line for each droplet that was refused.
func (f *importing) failure() error {
	if len(f.refused) == 0 {
		return nil
	}
	lines, exit := make([]string, len(f.refused)), f.refused[0].exit
	for i, r := range f.refused {
		lines[i] = fmt.Sprintf("%d was not imported into %s: %s", r.ID, f.pool, r.Reason)
		if r.exit != exit {
			exit = ExitRefused
		}
	}
	failure := exitWith(exit, errors.New(strings.Join(lines, "\n")))
	failure.Op = f.op
	if len(f.unconfirmed) > 0 {
		failure.Fix = []string{importYes}
	}
	return failure
}

// flagsOf reads the persistent flags that Add has put on cmd's root.
func flagsOf(cmd *cobra.Command) flags {
	text := func(name string) string {
		if f := cmd.Flag(name); f != nil {
			return f.Value.String()
		}
		return ""
	}
	f := flags{
		server: text("server"), context: text("context"), output: text("output"), tls: text("tls") == "true",
		caFile: text("ca-file"), certFile: text("cert-file"), keyFile: text("key-file"), tokenFile: text("token-file"),
		noProgress: text("no-progress") == "true",
	}
	f.timeout, _ = cmd.Flags().GetDuration("timeout")
	return f
}
