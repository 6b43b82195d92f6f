package dropletcmd

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/genproto/googleapis/rpc/code"
	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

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
	f := &importer{Session: s, pool: pool, imported: []int64{}, refused: []rejectedImport{}}
	if !brief {
		if err := f.await(res); err != nil {
			return err
		}
		if err := f.confirm(req); err != nil {
			return err
		}
	}
	if brief && len(res.GetImporting()) > 0 || f.hasOpenDroplets() {
		explainOpen(s, pool, opts.Unprotected)
	}
	out := map[string]any{"dry_run": opts.DryRun, "requested": output.ProtoJSON(res), "imported": f.imported, "refused": f.refused}
	if err := s.Show(out, ""); err != nil {
		return err
	}
	return f.failure()
}

// hasOpenDroplets reports whether the cluster has left an imported droplet open. An older version does not.
func (f *importer) hasOpenDroplets() bool {
	if len(f.imported) == 0 {
		return false
	}
	list, _ := f.Droplets(output.PoolName(f.pool)) // it only decides on a hint
	return slices.ContainsFunc(list.GetDroplets(), (*doproxyv1.Droplet).GetOpen)
}

func explainOpen(s *session.Session, pool string, isUnprotected bool) {
	s.Noticef("imported droplets stay open to their old load balancer until `%s`", inventory.CloseCommand(pool))
	if isUnprotected {
		s.Warnf("--no-protect lets the pool delete them: %s", inventory.StrandsText)
	}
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
	f.unconfirmed = nil
	return f.await(res)
}

const importYes = "check the droplets at DigitalOcean, then add --yes or give them the pool's tag"

// importer tracks an import in progress.
type importer struct {
	*session.Session
	pool     string
	waiting  []int64          // neither serving nor rejected yet
	imported []int64          // serving
	refused  []rejectedImport // rejected
	// unconfirmed lists the droplets that need confirmation.
	unconfirmed []rejectedImport
}

type rejectedImport struct {
	ID     int64  `json:"id"`
	Reason string `json:"reason"`
	exit   int
}

// await waits until no droplet of a response is pending. Its operation also has those that an earlier request left pending.
func (f *importer) await(res *doproxyv1.ImportDropletsResponse) error {
	f.waiting = slices.Clone(res.GetImporting())
	showsProgress := !f.Flags.NoProgress && f.Format != "json"
	if showsProgress && len(f.waiting) > 0 {
		fmt.Fprintf(f.ErrOut, "%s: importing %s\n", f.pool, view.Counted(int32(len(f.waiting)), "droplet"))
	}

	err := f.follow(res.GetOperation())
	if err == nil || progress.IsResult(err) || progress.IsUnknownResult(err) {
		return err
	}
	failure := f.Fail(err, "check progress with `doproxy droplet list` or `doproxy events -f`")
	failure.Err = clierr.Prefix("stopped waiting, but the operation continues: ", failure.Err)
	return failure
}

// follow waits for the operation of an import, whose items are the droplets that do not serve. It records rejected droplets, and only
// returns the operation's error if that names none.
func (f *importer) follow(operation string) error {
	isFirst := true
	warned := map[string]bool{}
	last, err := progress.Watch(f.Session, progress.Idempotent, operation, func(m *doproxyv1.Operation) {
		if isFirst {
			f.addPending(m.GetItems())
		}
		isFirst = false

		for _, c := range m.GetConditions() {
			if !warned[c.GetKey()] {
				warned[c.GetKey()] = true
				f.warnOfDelay(view.WithFix(c.GetMessage(), c.GetFix()))
			}
		}
		lacksItems := len(m.GetItems()) == 0 && m.GetState() != doproxyv1.Operation_STATE_SUCCEEDED
		if !lacksItems { // a stalled operation, for example, says nothing about the droplets
			f.acceptExcept(m.GetItems())
		}
	})
	if !progress.IsResult(err) || len(last.GetItems()) == 0 {
		return err
	}
	f.recordRejections(last.GetItems(), clierr.From(err))
	return nil
}

func (f *importer) addPending(items []*doproxyv1.OperationItem) {
	for _, item := range items {
		if id := item.GetDropletId(); !slices.Contains(f.waiting, id) {
			f.waiting = append(f.waiting, id)
		}
	}
}

// acceptExcept records that all pending droplets serve, apart from those of some items.
func (f *importer) acceptExcept(items []*doproxyv1.OperationItem) {
	for _, id := range slices.Clone(f.waiting) {
		if !slices.ContainsFunc(items, func(item *doproxyv1.OperationItem) bool { return item.GetDropletId() == id }) {
			f.accept(id)
		}
	}
}

// recordRejections records the items of an operation that has failed. Together they have its exit code, until some are confirmed.
func (f *importer) recordRejections(items []*doproxyv1.OperationItem, failure *clierr.Failure) {
	exitIfConfirmed := failure.ExitCode()
	if c, isSet := code.Code_value[failure.Metadata()[change.MetadataCodeIfConfirmed]]; isSet {
		exitIfConfirmed = clierr.ExitOf(codes.Code(c))
	}

	for _, item := range items {
		id := item.GetDropletId()
		f.imported = slices.DeleteFunc(f.imported, func(served int64) bool { return served == id }) // it may have been removed since
		if item.GetState() == doproxyv1.Operation_STATE_WAITING {
			f.unconfirmed = append(f.unconfirmed, rejectedImport{id, item.GetMessage(), failure.ExitCode()})
		} else {
			f.refused = append(f.refused, rejectedImport{id, item.GetMessage(), exitIfConfirmed})
		}
	}
}

// accept records that a droplet serves, if it was pending.
func (f *importer) accept(id int64) {
	if f.drop(id) {
		f.imported = append(f.imported, id)
		f.Print(fmt.Sprintf("Success: %d imported and added to backend.\n", id))
	}
}

func (f *importer) warnOfDelay(why string) {
	if f.Format != "json" {
		f.Warnf("import: %s", output.Sanitize(why))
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
