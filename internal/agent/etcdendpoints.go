package agent

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// The members of a launched etcd change with the load balancers, so each agent takes its endpoints from etcd's member list.

// followMembersEvery is far shorter than the replacement of one load balancer.
const followMembersEvery = 5 * time.Second

func (a *agent) hasLaunchedEtcd() bool { return a.cfg.LaunchedEtcd() != "" && a.etcdStore() != nil }

// learnedEndpointsFile lets an agent start while its own member is down and the others in doproxy.yml have been replaced.
func learnedEndpointsFile(cfg *config.Config) string {
	return filepath.Join(cfg.StateDir, "etcd-endpoints")
}

// etcdEndpoints returns the endpoints with which the agent starts.
func etcdEndpoints(cfg *config.Config) []string {
	if cfg.LaunchedEtcd() == "" {
		return cfg.Etcd.Endpoints
	}
	learned, _ := os.ReadFile(learnedEndpointsFile(cfg)) // a new node has none
	return lists.Set(cfg.Etcd.Endpoints, strings.Fields(string(learned)))
}

// followEtcdMembers keeps the endpoints of a launched etcd current.
func (a *agent) followEtcdMembers(ctx context.Context) error {
	if !a.hasLaunchedEtcd() {
		return nil
	}
	var saved []string
	for {
		endpoints, err := a.etcdStore().FollowMembers(ctx) // without a quorum they stay
		if err == nil && !slices.Equal(endpoints, saved) {
			saved = endpoints
			a.logger.Info("following etcd's members", "endpoints", endpoints)
			if err := inventory.WritePrivate(learnedEndpointsFile(a.cfg), []byte(strings.Join(endpoints, "\n")+"\n")); err != nil {
				a.logger.Warn("cannot save etcd's endpoints", "error", err)
			}
		}
		if err := timing.Sleep(ctx, followMembersEvery); err != nil {
			return err
		}
	}
}
