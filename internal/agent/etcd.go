package agent

import (
	"cmp"
	"context"
	"reflect"
	"time"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/etcdhealth"
	"github.com/doproxy/doproxy/internal/model/launchedetcd"
	"github.com/doproxy/doproxy/internal/model/storeaccess"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/etcd"
	"github.com/doproxy/doproxy/node"
)

const (
	// etcdCheckInterval is the time between two checks of the etcd endpoints and TLS files.
	etcdCheckInterval = 10 * time.Second
	// etcdStatusInterval is the time between two requests for the members' status.
	etcdStatusInterval = 30 * time.Second
	// etcdWarningDelay is how long a problem lasts before it is reported. A member's reboot and a renewal take less.
	etcdWarningDelay = 5 * time.Minute
)

// etcdStore returns the configured etcd, or nil.
func (a *agent) etcdStore() *etcd.Store {
	store, _ := a.o.Stores[config.StoreEtcd].(*etcd.Store)
	return store
}

// watchEtcd reports the problems that would cost this node the store later. Every node keeps a history, in case it becomes the leader.
func (a *agent) watchEtcd(ctx context.Context, reporter *node.Reporter) error {
	store := a.etcdStore()
	if store == nil || a.cfg.Store != config.StoreEtcd { // the other store of a migration connects only when it is used
		return nil
	}
	history := etcdhealth.History{LaunchedAs: a.cfg.LaunchedEtcd()}
	var observedAt time.Time
	for {
		if time.Since(observedAt) >= etcdStatusInterval {
			observedAt = time.Now()
			history.Observe(store.Status(ctx), a.o.Now())
		}

		conditions := etcdConditions(a.cfg, store.UnreachableEndpoints(), store.TLSState(), a.o.Now())
		conditions = append(conditions, history.NodeConditions(a.cfg.Node)...)
		if a.mirror.State().Leader.Name == a.cfg.Node {
			conditions = append(conditions, history.ClusterConditions()...)
		}
		if !reflect.DeepEqual(conditions, reporter.Conditions(node.SourceEtcd)) {
			reporter.SetConditions(node.SourceEtcd, conditions...)
		}
		if err := timing.Sleep(ctx, etcdCheckInterval); err != nil {
			return err
		}
	}
}

func etcdConditions(cfg *config.Config, unreachable []etcd.UnreachableEndpoint, files etcd.TLSState, now time.Time) []inventory.Condition {
	var all []inventory.Condition
	name := cfg.Node
	memberFix := "start that member; if it was replaced, update etcd.endpoints in doproxy.yml and restart the agent"
	if launched := cfg.LaunchedEtcd(); launched != "" {
		memberFix = launchedetcd.RepairFix(launched)
	}

	for _, endpoint := range unreachable {
		if now.Sub(endpoint.Since) < etcdWarningDelay {
			continue
		}
		message := "cannot connect to the etcd endpoint " + endpoint.Host
		if endpoint.Err != nil {
			message += ": " + endpoint.Err.Error()
		}
		all = append(all, inventory.Condition{
			Key: string(condition.StoreEndpointUnreachable) + " " + endpoint.Host, Type: condition.StoreEndpointUnreachable, Node: name,
			Since: timing.Stamp(endpoint.Since), Message: message, Fix: cmp.Or(storeaccess.Fix(endpoint.Err), memberFix),
		})
	}

	if files.Err != nil && now.Sub(files.Since) >= etcdWarningDelay {
		all = append(all, inventory.Condition{
			Key: string(condition.StoreTLSFilesInvalid), Type: condition.StoreTLSFilesInvalid, Node: name, Since: timing.Stamp(files.Since),
			Message: "the TLS files for etcd do not load, so the agent uses their previous contents, and would not start again: " +
				files.Err.Error(),
			Fix: "correct the files, and let the agent's user read them: they are reloaded automatically",
		})
	}
	return all
}
