package poolcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// deleteOptions are the flags of `pool delete`.
type deleteOptions struct{ dryRun, yes, withDroplets bool }

func poolsDeleteCommand(c *session.CLI) *cobra.Command {
	var o deleteOptions
	cmd := &cobra.Command{
		Use: "delete POOL", Short: "Delete a pool, with its droplets if you confirm",
		Long: `Delete a pool, its routes, its secrets and its history. If the pool has droplets, the command
asks first. It then scales the pool to 0, whatever its min and its autoscaler, and waits
until the droplets are drained and deleted. Without a terminal or with --yes, this needs
--delete-droplets. After Ctrl-C the pool stays at 0: run the command again to finish.

Nothing changes while a droplet is protected, or the pool or the cluster is paused.
Existing servers (members) are never changed or deleted.`,
		Example: "  doproxy pool delete web\n  doproxy pool delete web --delete-droplets --yes",
		RunE: c.Run(func(s *session.Session, args []string) error {
			return deletion{o, s, output.PoolID(args[0])}.run()
		}),
	}
	cmd.Flags().BoolVar(&o.withDroplets, "delete-droplets", false, "drain and delete the pool's droplets too")
	command.DryRunFlag(cmd, &o.dryRun, "show what would be deleted")
	command.YesFlag(cmd, &o.yes)
	return cmd
}

// deletion is one run of `pool delete`. It removes droplets with an ordinary scale-in, so every guard of one applies.
type deletion struct {
	deleteOptions
	s    *session.Session
	pool string
}

func (d deletion) run() error {
	needsConsent := !d.dryRun && !d.yes
	if needsConsent {
		if err := d.s.ConfirmContext(); err != nil {
			return err
		}
	}

	subject := "pool " + d.pool
	if d.mayDeleteDroplets() || d.dryRun {
		droplets, err := d.removeDroplets()
		switch {
		case err != nil:
			return err
		case droplets != "" && d.dryRun: // the cluster would reject the deletion, because the droplets still exist
			return d.showPlan(subject + " and " + droplets)
		}
	}

	if needsConsent {
		if err := d.s.ConfirmExposure(func() error { return d.request(true) }); err != nil {
			return err
		}
	}
	if err := d.request(d.dryRun); err != nil {
		return d.explain(err)
	}
	return d.show(subject)
}

// showPlan ends the dry run for a pool that has droplets.
func (d deletion) showPlan(subject string) error {
	if !d.mayDeleteDroplets() {
		d.s.Warnf("pool %s is not empty, so deleting it without a prompt needs --delete-droplets", d.pool)
	}
	return d.show(subject)
}

func (d deletion) mayDeleteDroplets() bool { return d.withDroplets || d.canAsk() }

func (d deletion) canAsk() bool {
	return !d.yes && d.s.Format != "json" && d.s.Options.Interactive(d.s.In)
}

func (d deletion) show(subject string) error {
	return d.s.Showf(map[string]any{"dry_run": d.dryRun, "deleted": output.PoolName(d.pool)},
		output.If(d.dryRun, "Would delete %s.\n", "Success: %s deleted.\n"), subject)
}

// request calls DeletePool. It is not retried, because a retry would fail with NotFound.
func (d deletion) request(validateOnly bool) error {
	_, err := d.s.DeletePool(d.s.Ctx, &doproxyv1.DeletePoolRequest{Name: output.PoolName(d.pool), ValidateOnly: validateOnly})
	return err
}

// hasDroplets reports whether DeletePool failed because of droplets. A pool of existing servers has the same reason without a count.
func hasDroplets(err error) bool {
	return client.ReasonOf(err) == api.ReasonPoolNotEmpty && clierr.From(err).Metadata()["droplets"] != ""
}

// explain replaces the API's advice for a pool with droplets, which is to scale it by hand.
func (d deletion) explain(err error) error {
	if !hasDroplets(err) {
		return err
	}
	counts, rejection := clierr.From(err).Metadata(), status.Convert(err).Proto()
	rejection.Message = fmt.Sprintf("pool %s is not empty (droplets: %s, desired: %s); nothing was changed", d.pool, counts["droplets"],
		counts["desired"])
	return d.s.Fail(status.FromProto(rejection).Err(), "to delete its droplets too, run `doproxy pool delete "+d.pool+" --delete-droplets`")
}

// removeDroplets empties the pool, unless anything else would prevent its deletion. It describes the droplets, or returns "" for none.
func (d deletion) removeDroplets() (string, error) {
	pool, err := d.s.Pool(output.PoolName(d.pool), false)
	if err != nil || pool.GetMembers() != nil {
		return "", err
	}
	if err := d.request(true); !hasDroplets(err) {
		return "", err
	}
	list, err := d.s.Droplets(pool.GetName())
	if err != nil {
		return "", err
	}
	if err := d.checkRemovable(pool, list.GetDroplets()); err != nil {
		return "", err
	}

	preview, err := d.s.UpdatePool(d.s.Ctx, scaleToZero(pool, true))
	if err != nil {
		return "", err
	}
	for _, w := range preview.GetWarnings() {
		if w.GetDisruptive() {
			d.s.Warnf("%s: %s", d.pool, w.GetMessage())
		}
	}
	droplets := "its " + view.Counted(len(list.GetDroplets())+int(pool.GetKept()), "droplet")
	if d.dryRun {
		return droplets, nil
	}

	if d.canAsk() {
		if err := d.s.Confirm("Delete pool "+d.pool+" and "+droplets+"? This cannot be undone.", ""); err != nil {
			return "", err
		}
		d.s.AcceptExposures()
	}
	if _, err := d.s.UpdatePool(d.s.Ctx, scaleToZero(pool, false)); err != nil {
		return "", d.s.FailUncertain("doproxy status "+d.pool, err)
	}
	return droplets, d.awaitEmpty(pool)
}

// checkRemovable rejects a deletion that would stop halfway, with the pool scaled to 0.
func (d deletion) checkRemovable(pool *doproxyv1.Pool, droplets []*doproxyv1.Droplet) error {
	reject := func(problem, fix string) error {
		return d.s.Fail(clierr.New(clierr.ExitRefused, errors.New(problem+"; nothing was changed"), fix))
	}
	var protected []string
	for _, droplet := range droplets {
		if droplet.GetProtected() {
			protected = append(protected, droplet.GetHostname())
		}
	}
	isHeldOpen := func(d *doproxyv1.Droplet) bool { return d.GetOpen() && d.GetProtected() }
	if slices.ContainsFunc(droplets, isHeldOpen) {
		return reject("the pool has open droplets: "+inventory.StrandsText,
			"once no client uses that load balancer, run `"+inventory.CloseCommand(output.PoolID(pool.GetName()))+"`")
	}
	if len(protected) > 0 {
		return reject("protected from deletion: "+view.List(protected), "run `doproxy droplet unprotect "+strings.Join(protected, " ")+"`")
	}

	isPause := view.HasType(inventory.EventClusterPaused, inventory.EventPoolPaused)
	for _, c := range pool.GetConditions() {
		if isPause(c) {
			return reject(c.GetMessage(), c.GetFix())
		}
	}
	return nil
}

// scaleToZero returns the change that empties a pool. It fails if the pool has changed since it was read.
func scaleToZero(pool *doproxyv1.Pool, validateOnly bool) *doproxyv1.UpdatePoolRequest {
	req := &doproxyv1.UpdatePoolRequest{
		Pool:         &doproxyv1.Pool{Name: pool.GetName(), Etag: pool.GetEtag(), Desired: new(int32(0))},
		UpdateMask:   &fieldmaskpb.FieldMask{Paths: []string{"min", "desired"}},
		ValidateOnly: validateOnly,
	}
	if progress.IsAutoscaled(pool) {
		req.Pool.Autoscaling = &doproxyv1.Autoscaling{Mode: doproxyv1.AutoscalingMode_AUTOSCALING_MODE_OFF}
		req.UpdateMask.Paths = append(req.UpdateMask.Paths, "autoscaling.mode")
	}
	return req
}

// awaitEmpty waits until the pool can be deleted. A scale-in may end before the leader has released the droplets kept for a rollback.
func (d deletion) awaitEmpty(pool *doproxyv1.Pool) error {
	regrown := func(now *doproxyv1.Pool) string { return output.If(now.GetDesired() > 0, "desired", "") }
	again := "to finish, run `doproxy pool delete " + d.pool + " --delete-droplets` again"
	for {
		if _, err := progress.AwaitPoolUnless(d.s, api.OperationSize, pool, regrown); err != nil {
			return d.s.Fail(err, again)
		}
		if !hasDroplets(d.request(true)) { // the deletion itself reports any other error
			return nil
		}
		if timing.Sleep(d.s.Ctx, time.Second) != nil {
			return progress.WaitError(d.s, context.Cause(d.s.Ctx), again)
		}
	}
}
