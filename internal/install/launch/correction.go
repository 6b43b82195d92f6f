package launch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/container/registry"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// correction is what a run changes in the pools of an unfinished first launch. The zero value changes nothing.
type correction struct {
	// requests are for all pools that launch may change. Each is conditional on the etag that the plan saw.
	requests []*pb.ApplyRequest
	// changes are the results of their dry run, for the pools that differ from the file.
	changes []*pb.PoolChange
	// retries means that one of those pools has not passed its checks. Applying it repeats them, even if nothing changes.
	retries bool
	// skipped has a message for each pool that the file does not apply to.
	skipped []string
	// err is why the cluster could not be compared with the file. The run fails with it, but only after it has repaired the load
	// balancers and their firewall, which may be the cause.
	err error
}

// mayCorrect reports whether this run applies its file to the pools that an earlier run has created.
func (pl *planner) mayCorrect(p *plan) bool {
	known := pl.folder.read()
	isFounded := known.UID != "" || pl.folder.machine(known.Founder).IsReady
	return known.Unfinished != nil && isFounded && len(pl.shared.Pools) > 0 && !p.isRecovery()
}

// planCorrection compares the file with the pools of an unfinished first launch.
func (pl *planner) planCorrection(ctx context.Context, q *request, p *plan) error {
	if !pl.mayCorrect(p) {
		return nil
	}
	if pl.isNew && len(q.sshKeys) == 0 { // prepareLogin has left that for later
		if _, err := pl.ssh.useOwnKey(); err != nil {
			return err
		}
	}

	err := errors.New("no load balancer reported its status")
	if member, s := pl.ssh.anyMember(ctx, p.keep); member != nil {
		defer member.Close()
		pl.correction, err = pl.comparePools(ctx, member, s, pl.shared)
		if err == nil {
			return nil
		}
		if !client.IsPassing(err) {
			return &cli.Failure{Op: op, Err: fmt.Errorf("%s: %w", pl.file, err)}
		}
	}
	pl.correction = correction{err: &cli.Failure{Op: op, Exit: cli.ExitUnavailable,
		Err: fmt.Errorf("%s was not applied, because it could not be compared with the cluster: %w", pl.file, err)}}
	if q.isDryRun {
		return pl.correction.err
	}
	return nil
}

// comparePools finds what the file's pools would change in a cluster with the status s.
func (in *invocation) comparePools(ctx context.Context, member dialer, s *pb.GetStatusResponse, file *config.Shared) (correction, error) {
	var c correction
	pools := file.Pools
	first := in.folder.read().Unfinished
	stored := map[string]*pb.Pool{}
	for _, p := range s.GetPools() {
		stored[poolID(p)] = p
		if !slices.ContainsFunc(pools, func(pool config.Pool) bool { return pool.Name == poolID(p) }) {
			c.skipped = append(c.skipped, fmt.Sprintf("pool %s is not in %s, and keeps running: to remove it, run `%s pool delete %[1]s`",
				poolID(p), in.file, in.commandPrefix()))
		}
	}

	for _, pool := range pools {
		why, err := first.whyKept(ctx, member, pool.Name, stored[pool.Name])
		if err != nil {
			return c, err
		}
		if why != "" {
			c.skipped = append(c.skipped, fmt.Sprintf("pool %s is skipped, because %s: to apply it, run `%s`", pool.Name, why, in.applyCommand()))
			continue
		}
		c.retries = c.retries || hasChecks(stored[pool.Name])
		// A staged backend would be judged by droplets that serve, and there are none.
		c.requests = append(c.requests, &pb.ApplyRequest{
			Object: &pb.ApplyRequest_Pool{Pool: file.Sources.Message(&pool)}, Etag: stored[pool.Name].GetEtag(), AtOnce: true,
			AllowEmpty: file.Sources.AllowsEmpty(pool.Name), TurnedOff: file.Sources.TurnedOff(&pool),
		})
	}

	results, err := applyPools(ctx, member, c.requests, true)
	c.changes = slices.DeleteFunc(results, func(result *pb.PoolChange) bool { return !change.IsChanged(result) })
	return c, err
}

// correctPools carries out a correction.
func (in *invocation) correctPools(ctx context.Context, member dialer, c correction) error {
	if len(c.changes) == 0 && !c.retries {
		return c.err
	}
	const place = "file"
	in.steps.Set(place, "applying "+in.file)
	results, err := applyPools(ctx, member, c.requests, false)
	for _, result := range results {
		err = errors.Join(err, in.markPool(result.GetPool(), fingerprint(result.GetPool())))
	}
	if err != nil {
		in.steps.Failed(place, explain(err))
		return fmt.Errorf("applying %s: %w", in.file, err)
	}
	in.steps.Done(place, "applied to "+cmp.Or(strings.Join(c.poolNames(), ", "), "repeat the checks"))
	return sleep(ctx, 3*in.poll) // until the next health checks and reports, the status has the old failure
}

// applyPools sends the requests in one call, and returns a result for each.
func applyPools(ctx context.Context, member dialer, requests []*pb.ApplyRequest, isDryRun bool) (results []*pb.PoolChange, err error) {
	if len(requests) == 0 {
		return nil, nil
	}
	c, err := openAPI(member)
	if err != nil {
		return nil, err
	}
	defer c.Close()

	for _, request := range requests {
		request.ValidateOnly = isDryRun
	}
	retry := client.Changing
	retry.Attempt += time.Duration(len(requests)) * registry.Timeout
	err = c.Try(ctx, retry, func(ctx context.Context, _ func()) (err error) {
		results, err = exchangePools(ctx, c, requests)
		return err
	})
	return results, err
}

func exchangePools(ctx context.Context, c *client.Client, requests []*pb.ApplyRequest) (results []*pb.PoolChange, err error) {
	stream, err := c.Apply(ctx)
	if err != nil {
		return nil, err
	}
	for _, request := range requests {
		if err := stream.Send(request); err != nil && !errors.Is(err, io.EOF) { // after io.EOF, Recv returns the cause
			return nil, err
		}
	}
	_ = stream.CloseSend() // it never fails

	for {
		response, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return results, nil
		}
		if err != nil {
			return results, err
		}
		results = append(results, response.GetPool())
	}
}

func (c correction) poolNames() []string {
	return lists.Map(c.changes, func(result *pb.PoolChange) string { return poolID(result.GetPool()) })
}

// price returns the range of the changed pools' cost at the prices of sizes, or zeros if a price is unknown.
func (c correction) price(sizes inventory.Sizes) (least, most inventory.MicroDollars) {
	return c.asSpec().pricePools(sizes)
}

func (c correction) asSpec() *spec {
	return &spec{shared: &config.Shared{Pools: lists.Map(c.changes, func(result *pb.PoolChange) config.Pool {
		return config.Pool{PoolSpec: api.SpecFromProto(result.GetPool()), Desired: int(result.GetPool().GetDesired())}
	})}}
}
