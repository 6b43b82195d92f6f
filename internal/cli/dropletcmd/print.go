package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/internal/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func (c *commands) printCommand() *cobra.Command {
	var pool string
	cmd := &cobra.Command{
		Use: "print", Aliases: []string{"list"}, GroupID: GroupDroplets,
		Short: "List the droplets behind the load balancers",
		Long: `List the inventory: as a table in a terminal, otherwise one line per droplet.

The number before each droplet is its index, which you can pass to delete.`,
		Example: "  doproxy print\n  doproxy print --pool web -o json",
	}
	cmd.Flags().StringVar(&pool, "pool", "", "list only this pool's droplets")
	cmd.RunE = c.run(func(s *session, _ []string) error { return s.print(pool) })
	return cmd
}

func (s *session) print(pool string) error {
	list, err := s.listDroplets(poolName(pool))
	if err != nil {
		return err
	}
	now := s.opts.Now()
	shown := seen{Time: now, Etag: list.GetEtag(), Names: make([]string, 0, len(list.GetDroplets()))}
	for _, d := range list.GetDroplets() {
		shown.Names = append(shown.Names, d.GetName())
	}
	if err := s.remember(shown); err != nil {
		s.warnf("cannot save this listing, so delete will not accept its indexes: %v", err)
	}
	if s.format == "json" {
		return writeJSON(s.out, dropletsJSON(list))
	}
	held := s.heldPools(pool)
	if s.format == "table" {
		s.tell(dropletsTable(s.style, now, list.GetDroplets(), held, list.GetStoreError()))
		return nil
	}
	s.tell(dropletsPlain(list.GetDroplets()))
	if list.GetStoreError() != "" {
		s.warnf("the store is unreachable; showing the last known inventory: %s", clean(list.GetStoreError()))
	}
	for _, p := range held {
		for _, line := range view.HeldLines(now, cleaned(p)) {
			s.warnf("%s", line)
		}
	}
	return nil
}

// heldPools are those whose creates are held back. An inventory without them is
// worth printing: an error is an empty list.
func (s *session) heldPools(pool string) (held []*doproxyv1.Pool) {
	pools, err := s.listPools()
	if err != nil {
		return nil
	}
	for _, p := range pools {
		if len(view.HeldLines(s.opts.Now(), p)) > 0 && (pool == "" || p.GetName() == poolName(pool)) {
			held = append(held, p)
		}
	}
	return held
}

// dropletsJSON is `print -o json`: each droplet with its index.
func dropletsJSON(list *doproxyv1.ListDropletsResponse) any {
	droplets := make([]json.RawMessage, len(list.GetDroplets()))
	for i, d := range list.GetDroplets() {
		droplets[i] = json.RawMessage(fmt.Sprintf(`{"index":%d,%s`, i, protoJSON(d)[1:]))
	}
	cost, _ := view.CostOf(list.GetDroplets())
	return struct {
		Etag       string            `json:"etag"`
		StoreError string            `json:"store_error"`
		CostHourly int64             `json:"cost_hourly_micros"`
		Droplets   []json.RawMessage `json:"droplets"`
	}{list.GetEtag(), list.GetStoreError(), cost, droplets}
}

// listDroplets reads all pages. If the inventory changes in between, it begins
// anew: indexes must belong to one etag.
func (s *session) listDroplets(parent string) (*doproxyv1.ListDropletsResponse, error) {
	const tries = 5
	for range tries {
		all, whole, err := s.listDropletsOnce(parent)
		if err != nil || whole {
			return all, err
		}
	}
	return nil, status.Errorf(codes.Aborted, "the inventory changed %d times while it was read", tries)
}

func (s *session) listDropletsOnce(parent string) (all *doproxyv1.ListDropletsResponse, whole bool, err error) {
	req := &doproxyv1.ListDropletsRequest{Parent: parent}
	for {
		page, err := s.ListDroplets(s.ctx, req)
		if err != nil {
			return nil, false, err
		}
		if all == nil {
			all = page
		} else {
			if page.GetEtag() != all.GetEtag() {
				return nil, false, nil
			}
			all.Droplets = append(all.Droplets, page.GetDroplets()...)
		}
		if req.PageToken = page.GetNextPageToken(); req.PageToken == "" {
			return all, true, nil
		}
	}
}

// poolName makes a resource name of a pool's name; both are taken.
func poolName(pool string) string {
	if pool == "" {
		return ""
	}
	return "pools/" + poolID(pool)
}

func (c *commands) createCommand() *cobra.Command {
	var req struct {
		count          int32
		pool, id       string
		noWait, dryRun bool
	}
	cmd := &cobra.Command{
		Use: "create", GroupID: GroupDroplets,
		Short: "Create droplets and add them to the load balancers",
		Long: `Increase a pool's desired size by COUNT and wait until the new droplets serve on all
nodes. Ctrl-C stops waiting but does not cancel the request.`,
		Example: "  doproxy create\n  doproxy create -n 2 --pool web",
	}
	cmd.Flags().Int32VarP(&req.count, "count", "n", 1, "number of droplets to create")
	cmd.Flags().StringVar(&req.pool, "pool", "", "pool to add them to (optional if there is only one)")
	cmd.Flags().BoolVar(&req.noWait, "no-wait", false, "return as soon as the request is stored")
	dryRunFlag(cmd, &req.dryRun, "show the effect and its cost")
	requestIDFlag(cmd, &req.id)
	cmd.RunE = c.run(func(s *session, _ []string) error {
		if req.count < 1 {
			return usage("-n %d: must be at least 1", req.count)
		}
		if req.id == "" {
			req.id = newRequestID()
		}
		return s.create(&doproxyv1.CreateDropletsRequest{
			Parent: poolName(req.pool), Count: req.count, RequestId: req.id, ValidateOnly: req.dryRun, NoWait: req.noWait,
		})
	})
	return cmd
}

func (s *session) create(req *doproxyv1.CreateDropletsRequest) error {
	if req.GetParent() != "" {
		s.op = "create in " + poolID(req.GetParent())
	}
	isBrief := req.GetNoWait() || req.GetValidateOnly()
	res, err := first(s, asked, s.CreateDroplets, req)
	p, err := s.followRequest(req.GetRequestId(), isBrief, byRequest(s, s.CreateDroplets, req), res.GetProgress(), err)
	made := served(p)
	if err != nil {
		if status.Code(err) == codes.Aborted { // others changed what is wanted: some may serve all the same
			s.tell(successLines(made, createdVerb))
		}
		return err
	}
	text := successLines(made, createdVerb)
	if isBrief {
		text = fmt.Sprintf("%s %s in %s, desired %d.\n", either(req.GetValidateOnly(), "Would request", "Requested"),
			counted(p.GetTotal(), "droplet"), poolID(p.GetPool().GetName()), p.GetPool().GetDesired()) + forecastText(s.style, res.GetForecast())
	}
	if err := s.progressResult(req.GetRequestId(), req.GetValidateOnly(), p, res.GetForecast(), text); err != nil {
		return err
	}
	if short := p.GetTotal() - int32(len(made)); short > 0 && !isBrief {
		why := cmp.Or(describeFirst(p.GetConditions()), "the desired size has changed, or the droplets were lost")
		return s.fail(fmt.Errorf("%d of %s did not start serving: %s", short, counted(p.GetTotal(), "droplet"), why), "see `doproxy status`")
	}
	return nil
}

// followRequest follows the droplets of a request to their end, unless it is brief. p is the first answer to it, err its error.
func (s *session) followRequest(id string, isBrief bool, older follower, p *doproxyv1.Progress, err error) (*doproxyv1.Progress, error) {
	if err != nil {
		return nil, s.inDoubt(id, err)
	}
	if isBrief {
		return p, nil
	}
	last, err := s.follow("requests."+id, older, seeWork, "or repeat the command with --request-id "+id)
	return last.GetProgress(), err
}

// served are the droplets of a create that came to serve.
func served(p *doproxyv1.Progress) (made []*doproxyv1.Droplet) {
	for _, d := range p.GetDroplets() {
		if d.GetPhase() == doproxyv1.Phase_PHASE_SERVING {
			made = append(made, d)
		}
	}
	return made
}

// progressResult shows what create and delete have done.
func (s *session) progressResult(requestID string, dryRun bool, p *doproxyv1.Progress, forecast *doproxyv1.Forecast, text string) error {
	return s.show(struct {
		RequestID string          `json:"request_id"`
		DryRun    bool            `json:"dry_run"`
		Progress  json.RawMessage `json:"progress"`
		Forecast  any             `json:"forecast"`
	}{requestID, dryRun, protoJSON(p), orNull(forecast)}, text)
}

func (c *commands) deleteCommand() *cobra.Command {
	var req struct {
		id             string
		noWait, dryRun bool
	}
	cmd := &cobra.Command{
		Use: "delete INDEX|NAME|ID ...", GroupID: GroupDroplets,
		Short: "Drain and delete specific droplets",
		Long: `Drain the droplets, remove them from every HAProxy, delete them, and lower the desired
size accordingly. If any of them cannot be deleted, the whole request is rejected.

A number below 10,000 is an INDEX from the last doproxy print in this terminal, and is
rejected if the inventory has changed since. A larger number is a DigitalOcean ID.
Ctrl-C stops waiting but does not cancel the request.`,
		Example: "  doproxy delete 0\n  doproxy delete auto-nginx-3 4202645",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return argumentError("specify the droplets to delete: INDEX, NAME or ID")
			}
			return nil
		},
		ValidArgsFunction: c.completeDroplets(),
	}
	cmd.Flags().BoolVar(&req.noWait, "no-wait", false, "return as soon as the request is stored")
	dryRunFlag(cmd, &req.dryRun, "show what would be deleted and the new cost")
	requestIDFlag(cmd, &req.id)
	cmd.RunE = c.run(func(s *session, args []string) error {
		which, err := s.pickDroplets(args)
		if err != nil {
			return err
		}
		if !req.dryRun {
			if err := s.agreeToContext(); err != nil {
				return err
			}
		}
		if req.id == "" {
			req.id = newRequestID()
		}
		return s.delete(&doproxyv1.DeleteDropletsRequest{
			Names: which.names, Etag: which.etag, RequestId: req.id, ValidateOnly: req.dryRun, NoWait: req.noWait,
		})
	})
	return cmd
}

// pickDroplets resolves the arguments of a command by the print that this terminal
// saw last.
func (s *session) pickDroplets(args []string) (picked, error) {
	verb := s.op
	s.op += " " + named(args)
	shown, ok := s.recall()
	which, err := pick(args, shown, ok, s.opts.Now())
	if err == nil {
		return which, nil
	}
	err.Op = verb
	if ok && err.Exit != ExitStale && s.outdated(args, shown) {
		// The indexes may be wrong only because the print is old.
		err = exitWith(ExitStale, errors.New("the inventory has changed since it was listed: run doproxy print again; nothing was changed"))
	}
	return picked{}, err
}

// outdated tells whether there is an index among the arguments and the inventory
// is known to have changed since the print that it is of.
func (s *session) outdated(args []string, shown seen) bool {
	if !slices.ContainsFunc(args, func(arg string) bool { _, is := parseIndex(arg, shown); return is }) {
		return false
	}
	list, err := s.listDroplets("")
	return err == nil && list.GetEtag() != shown.Etag
}

// named are the arguments as an error shows them: quoted where they hold what
// no terminal should be given.
func named(args []string) string {
	shown := slices.Clone(args)
	for i, arg := range shown {
		if clean(arg) != arg {
			shown[i] = strconv.Quote(arg)
		}
	}
	return strings.Join(shown, " ")
}

func (s *session) delete(req *doproxyv1.DeleteDropletsRequest) error {
	isBrief := req.GetNoWait() || req.GetValidateOnly()
	res, err := first(s, asked, s.DeleteDroplets, req)
	p, err := s.followRequest(req.GetRequestId(), isBrief, byRequest(s, s.DeleteDroplets, req), res.GetProgress(), err)
	if err != nil {
		return err
	}
	text := successLines(p.GetDeletedDroplets(), deletedVerb)
	if isBrief {
		verb := either(req.GetValidateOnly(), "Would delete", "Requested: delete")
		text = view.Each(p.GetDroplets(), func(d *doproxyv1.Droplet) string {
			return fmt.Sprintf("%s %s (pvt ip: %s, id: %s) from %s.\n", verb, clean(d.GetHostname()), dash(clean(d.GetPrivateIpv4())),
				idOf(d.GetId()), poolID(clean(d.GetPool())))
		}) + forecastText(s.style, res.GetForecast())
	}
	return s.progressResult(req.GetRequestId(), req.GetValidateOnly(), p, res.GetForecast(), text)
}
