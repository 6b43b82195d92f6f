package poolservice

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
)

// noAutoscaler rejects a request that needs an autoscaler. does completes "no autoscaler that".
func noAutoscaler(p *inventory.Pool, does string) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonNoAutoscaler, Subject: api.PoolName(p.Name),
		Message:  fmt.Sprintf("pool %s has no autoscaler that %s: set autoscaling.mode (doproxy apply)", p.Name, does),
		Metadata: map[string]string{"pool": p.Name}}
}

func noVariants(p *inventory.Pool) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonNoVariants, Subject: api.PoolName(p.Name),
		Metadata: map[string]string{"pool": p.Name},
		Message: fmt.Sprintf("there is nothing to rebalance in pool %s: its template has no variants; to replace all droplets, run "+
			"`doproxy rollout restart %[1]s`", p.Name)}
}

func poolNotEmpty(p *inventory.Pool, droplets []*inventory.Droplet) error {
	scale := "scale it to 0"
	if p.Autoscaling.ChangesSize() { // without --fixed, 0 is only a minimum
		scale = fmt.Sprintf("doproxy scale %s=0 --fixed", p.Name)
	}
	message := fmt.Sprintf("pool %s still has %d droplets (desired: %d): %s (its min is %d) and wait until they are deleted", p.Name,
		len(droplets), p.Desired, scale, p.Min)
	var protected []string
	for _, d := range droplets {
		if d.Protected {
			protected = append(protected, d.Name)
		}
	}
	if len(protected) > 0 {
		message += "; some are protected from deletion: doproxy droplet unprotect " + strings.Join(protected, " ")
	}
	if slices.ContainsFunc(droplets, func(d *inventory.Droplet) bool { return slices.Contains(p.OpenDroplets, d.ID) }) {
		message += "; " + inventory.StrandsText
	}
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonPoolNotEmpty, Message: message, Subject: api.PoolName(p.Name),
		Metadata: map[string]string{"pool": p.Name, "droplets": fmt.Sprint(len(droplets)), "desired": fmt.Sprint(p.Desired)}}
}
