package launch

import (
	"context"
	"fmt"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/remote/etcdhost"
	"github.com/doproxy/doproxy/internal/remote/provision"
)

// hasQuorum reports whether a load balancer's part of the store has a leader.
func (rec *recovery) hasQuorum(ctx context.Context, r *provision.Remote) bool {
	if rec.hasEtcd {
		return etcdhost.Host{Remote: r}.CheckQuorum(ctx) == nil
	}
	return hasLeader(ctx, r)
}

// recoverEtcd is recoverStore for etcd. The other survivors are not in the new member list, so they join as new machines do.
func (rec *recovery) recoverEtcd(ctx context.Context, survivors []string, lost []cloud.Droplet) (string, error) {
	var (
		best   etcdhost.Host
		latest int64
	)
	for _, name := range survivors {
		r, err := rec.ssh.connectMachine(ctx, name)
		if err != nil {
			return "", fmt.Errorf("%s: %w", name, err)
		}
		defer r.Close()
		h := etcdhost.Host{Remote: r}
		revision, err := h.ReadRevision(ctx)
		if err != nil {
			return "", err
		}
		if revision > latest {
			best = h
			latest = revision
		}
	}
	if latest == 0 {
		return "", refused("no running load balancer has a copy of etcd's data; nothing was deleted",
			"power on those that are off; if none has the data, power off all", allLostFix)
	}

	if err := rec.account.deleteLost(ctx, lost); err != nil {
		return "", err
	}
	if err := best.Recover(ctx); err != nil {
		return "", err
	}
	return best.Name, rec.awaitQuorum(ctx, best)
}
