package operationservice

import (
	"strings"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/hostcert"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/pending"
)

// stepWaits returns the waits of a step, whose record has the revision begun. A newer version's step never ends, which leaves it to the
// nodes that know it.
func (s *Service) stepWaits(step change.Step, begun inventory.Revision) waits {
	exists := poolExists{s.Store, step.Pool}
	switch step.Kind {
	case change.Note, change.Warning, change.Linked:
		m := &pb.Operation{State: pb.Operation_STATE_SUCCEEDED}
		if step.Defers {
			m.Outcome = api.OutcomeDeferred
		}
		return waits{constant{op: m}}
	case change.Rollout, change.Release, change.PartialRelease, change.Outage:
		return waits{s.newReleaseWait(step.Subject, step.Generation, untilSize), &renameWait{pool: step.Subject}, &rolloutTolerance{step: step}}
	case change.Size:
		return s.sizeWaits(step.Pool)
	case change.Apply:
		return s.applyWaits(step)
	case change.Backend:
		return waits{exists, &backendWait{pool: step.Pool}}
	case change.Healthy:
		return waits{exists, &restoredHealthWait{pool: step.Pool}}
	case change.MaintenanceOn, change.MaintenanceOff:
		return s.maintenanceWaits(step)
	case change.Work:
		return waits{exists, &workWait{service: s, pool: step.Pool, sizes: map[string]waits{}}}
	case change.Failure:
		return waits{constant{err: change.Failed(step.Subject, "see `doproxy status`")}}
	case change.Verdict:
		return waits{lastVerdict{s.Views, step.Subject}}
	case change.Settings:
		return s.namedWaits(api.SettingsName + "." + step.Subject)
	case change.Named:
		return s.namedWaits(step.Subject)
	case change.Create:
		return append(orNever(s.dropletWaits(step.Data)), allCreated{})
	case change.Delete:
		return orNever(s.dropletWaits(step.Data))
	case change.Import:
		return waits{exists, &importWait{step: step, begun: begun, rejections: map[int64]*api.Error{}}}
	case change.Shift:
		return waits{exists, shiftWait{step}}
	case change.Job:
		return waits{jobWait{step}}
	case change.JobStop:
		return waits{jobStopWait{step}}
	case change.Replace:
		return append(s.namedWaits(api.SettingsName+".load_balancers"), nodesGone{step.Names})
	case change.Restart:
		return waits{&agentWait{step: step}}
	}
	return orNever(nil)
}

// orNever returns a list, or one that never ends if it is nil.
func orNever(list waits) waits {
	if list == nil {
		return waits{constant{}}
	}
	return list
}

func (s *Service) namedWaits(id string) waits {
	if host, ok := strings.CutPrefix(id, "siteCertificates."); ok {
		return waits{&certificateWait{host: host, tables: hostcert.New}}
	}
	return orNever(s.parseOperation(id))
}

func (s *Service) sizeWaits(pool string) waits {
	return waits{poolExists{s.Store, pool}, &sizeWait{service: s, pool: pool}, newKilledWorkers(pool)}
}

func (s *Service) rebalanceWaits(pool string) waits {
	return waits{poolExists{s.Store, pool}, &rebalanceWait{size: sizeWait{service: s, pool: pool}}, newKilledWorkers(pool)}
}

func (s *Service) applyWaits(step change.Step) waits {
	pool := step.Pool
	list := waits{
		poolExists{s.Store, pool},
		&applyWait{size: sizeWait{service: s, pool: pool}, isOutsideTrial: step.IsOutsideTrial},
		newKilledWorkers(pool),
		&routeWait{pool: pool},
		firewallWait{pool: pool, watcher: pending.WatchFirewall(pool)},
		&trialResult{pool: pool},
		&renameWait{pool: pool, isRestore: step.IsRestore},
	}
	if step.WatchesRequests && !step.IsOutsideTrial {
		list = append(list, &requestWatch{pool: pool, title: "Changing the backend of " + pool})
	}
	if step.AwaitsFirstRelease {
		list = append(list, &firstReleaseWait{pool: pool})
	}
	if step.AwaitsChecks {
		list = append(list, &checkRunWait{pool: pool})
	}
	return list
}

func (s *Service) maintenanceWaits(step change.Step) waits {
	list := waits{poolExists{s.Store, step.Pool}, &maintenanceWait{step: step}}
	if step.WatchesRequests { // a release was deployed during the maintenance, when nothing could test it
		list = append(list, &requestWatch{pool: step.Pool, title: "Ending the maintenance of " + step.Pool})
	}
	if step.AwaitsChecks {
		list = append(list, &checkRunWait{pool: step.Pool})
	}
	return list
}

// releaseWaits returns the waits of a watch of a release that is no step of a change. A zero generation selects the current one.
func (s *Service) releaseWaits(pool string, generation int64, goal rolloutGoal) waits {
	list := waits{s.newReleaseWait(pool, generation, goal), &renameWait{pool: pool}}
	if generation == 0 && goal == untilSize { // WatchRelease, which has the other goal, does not wait for this verdict
		list = append(list, &firstReleaseWait{pool: pool})
	}
	return append(list, &ending{step: change.Step{Kind: change.Rollout, Pool: pool, Subject: pool}})
}
