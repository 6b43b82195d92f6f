package digitalocean

import (
	"context"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud"
)

// ManagedLoadBalancers returns the account's managed load balancers. It needs the scope load_balancer:read.
func (a *Account) ManagedLoadBalancers(ctx context.Context) ([]godo.LoadBalancer, error) {
	return listAll(ctx, "load balancers", false, a.c.api.LoadBalancers.List, func(lb *godo.LoadBalancer) string { return lb.ID })
}

// ManagedCertificates returns the certificates of managed load balancers. It needs the scope certificate:read.
func (a *Account) ManagedCertificates(ctx context.Context) ([]godo.Certificate, error) {
	return listAll(ctx, "certificates", false, a.c.api.Certificates.List, func(c *godo.Certificate) string { return c.ID })
}

// AutoscalePools returns the account's autoscale pools.
func (a *Account) AutoscalePools(ctx context.Context) ([]*godo.DropletAutoscalePool, error) {
	return listAll(ctx, "autoscale pools", false, a.c.api.DropletAutoscale.List, func(p **godo.DropletAutoscalePool) string { return (*p).ID })
}

// VPCs returns the account's VPCs.
func (a *Account) VPCs(ctx context.Context) ([]cloud.VPC, error) { return a.c.VPCs(ctx) }
