package apierror

import (
	"cmp"
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/nocloud"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/inventory"
)

// PoolNotFound reports a missing pool.
func PoolNotFound(pool string) error {
	return &api.Error{Code: codes.NotFound, Reason: api.ReasonPoolNotFound,
		Message:  fmt.Sprintf("pool %q not found: list pools with doproxy pool list", pool),
		Metadata: map[string]string{"pool": pool}, Missing: []string{api.PoolName(pool)}}
}

// OutOfBounds reports that n is outside a pool's min and max.
func OutOfBounds(p *inventory.Pool, n int64) error {
	bound, fix := fmt.Sprintf("above its max of %d", p.Max), "raise max"
	if n < int64(p.Min) {
		bound, fix = fmt.Sprintf("below its min of %d", p.Min), "lower min"
	}
	recipe := fmt.Sprintf("run `doproxy pool show %s -o yaml > pool.yml`, %s in that file, and run `doproxy apply pool.yml`", p.Name, fix)
	return &api.Error{Code: codes.OutOfRange, Reason: api.ReasonOutOfBounds,
		Message: fmt.Sprintf("cannot scale pool %s to %d droplets, %s: use %d to %d, or %s; the desired size is still %d",
			p.Name, n, bound, p.Min, p.Max, recipe, p.Desired),
		Metadata: map[string]string{"pool": p.Name, "desired": fmt.Sprint(p.Desired), "asked": fmt.Sprint(n),
			"min": fmt.Sprint(p.Min), "max": fmt.Sprint(p.Max)}}
}

// WorkStopped rejects a new size for a worker pool that the maintenance of another pool has stopped.
func WorkStopped(p, stopper *inventory.Pool) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonWorkStopped, Claim: api.NothingChanged, Subject: api.PoolName(p.Name),
		Message: fmt.Sprintf("pool %s is stopped for the maintenance of pool %s: run `doproxy maintenance off %[2]s` first",
			p.Name, stopper.Name),
		Metadata: map[string]string{"pool": p.Name}}
}

// RolloutPrecondition returns a FAILED_PRECONDITION error about a pool's rollout.
func RolloutPrecondition(reason, pool, message string) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: reason, Claim: api.NothingChanged, Subject: api.RolloutName(pool),
		Message: message, Metadata: map[string]string{"pool": pool}}
}

// PoolChanged reports an etag mismatch. have is empty if the pool does not exist.
func PoolChanged(pool, want, have string) error {
	what := "changed since etag " + api.Quote(want) + " was read"
	switch {
	case have == "":
		what = "was deleted concurrently"
	case want == api.NoPool:
		what = "already exists, and this request may only create it"
	}
	return &api.Error{Code: codes.Aborted, Reason: api.ReasonPoolChanged, Claim: api.NothingChanged,
		Message:  fmt.Sprintf("pool %s %s: read it again and retry", pool, what),
		Metadata: map[string]string{"pool": pool, "etag": have}}
}

// PlanChanged reports that a request's effect differs from its dry run.
func PlanChanged(have string) error {
	return &api.Error{Code: codes.Aborted, Reason: api.ReasonPlanChanged, Claim: api.NothingChanged, Metadata: map[string]string{"etag": have},
		Message: "the plan changed since it was shown: review it again"}
}

// NodeNotFound reports a missing node and lists the known ones.
func NodeNotFound(node string, known []string) error {
	return &api.Error{Code: codes.NotFound, Reason: api.ReasonNodeNotFound,
		Message:  fmt.Sprintf("node %q not found; known nodes: %s", node, cmp.Or(strings.Join(known, ", "), "none")),
		Metadata: map[string]string{"node": node}, Missing: []string{api.NodeName(node)}}
}

// ReservedIPUnknown reports an address that is not in ingress.reserved_ips.
func ReservedIPUnknown(address string, known []string) error {
	return &api.Error{Code: codes.NotFound, Reason: api.ReasonReservedIPNotFound,
		Message: fmt.Sprintf("%s is not in ingress.reserved_ips (%s): add it (doproxy apply) so that doproxy can move it",
			address, cmp.Or(strings.Join(known, ", "), "none")),
		Metadata: map[string]string{"address": address}, Missing: []string{"reservedIps/" + address}}
}

// CloudRequired rejects fields that need DigitalOcean, because of nodes that run without it.
func CloudRequired(nodes []string, fields ...string) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonCloudRequired, Claim: api.NothingChanged, Advice: nocloud.Fix,
		Message: "DigitalOcean is required for " + prose.List(fields, 5) + ", but no_cloud is set on " + prose.List(nodes, 5)}
}
