package applycmd

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// prepareCopy changes a backup so that the cluster ends up with nothing that belongs to the original, whatever it has now.
func prepareCopy(s *session.Session, doc *session.Document, here *doproxyv1.GetStatusResponse, origin *originOptions) error {
	from := cmp.Or(doc.Backup, new(config.Backup))
	source, target := describeCluster(from.Cluster, from.UID), describeCluster(here.GetCluster(), here.GetUid())
	held := heldAddresses(here, doc.Settings)
	origin.withdrawn = publishedNames(here, doc.Settings)

	isOnlyEntry := len(held) > 0 || len(origin.withdrawn) > 0 && len(conditionsOf(here, condition.DNSForeign)) == 0
	if isOnlyEntry && findOriginal(s, doc, here) == "" {
		return rejectCopy(s, target+" has replaced the backup's cluster: it serves that cluster's clients, and the original does not respond",
			"if the original still runs, first take its reserved IPs back there with `doproxy failover ADDRESS`")
	}

	s.Noticef("this backup is from %s, which keeps its droplets; %s creates its own", source, target)
	dropOwnWork(s, doc)
	for _, address := range held {
		s.Warnf("%s stays on a load balancer of this cluster until you run `doproxy failover %[1]s` in the original one",
			output.Sanitize(address))
	}
	if shared := sharedSettings(doc.Settings); len(shared) > 0 {
		s.Noticef("the original cluster keeps its %s", view.List(shared))
		giveBackSettings(s, doc.Settings, here.GetSettings())
	}
	return nil
}

// dropOwnWork removes what a copy's pools would do without a request. The copy has the original's secrets, so migrations, jobs and
// workers would act on the real database.
func dropOwnWork(s *session.Session, doc *session.Document) {
	for _, p := range doc.Pools {
		name := output.Sanitize(output.PoolID(p.GetName()))
		c := p.GetTemplate().GetContainer()
		if len(c.GetReleaseCommand()) > 0 {
			c.ReleaseCommand = nil
			c.ReleaseTimeout = nil
			s.Noticef("the copy skips the release command of pool %s, which would use the original's database", name)
		}

		for _, job := range c.GetJobs() {
			if job.GetCron() != "" {
				job.Cron = ""
				job.TimeZone = ""
				s.Noticef("the copy does not schedule job %s of pool %s: to run it, use `doproxy job run %[2]s %[1]s`", job.GetName(), name)
			}
		}

		if p.GetWorker() {
			p.Min = 0
			p.Desired = new(int32(0))
			p.Autoscaling = nil
			s.Noticef("the copy starts no worker in pool %s: to start one, use `doproxy scale %[1]s 1`", name)
		}
	}
}

// giveBackSettings is keepOwnSettings without the items that the cluster has in common with the backup.
func giveBackSettings(s *session.Session, backup, own *doproxyv1.Settings) {
	original := proto.CloneOf(backup)
	keepOwnSettings(backup, proto.CloneOf(own))

	in := backup.GetIngress()
	isOriginalIP := func(address string) bool { return slices.Contains(original.GetIngress().GetReservedIps(), address) }
	in.ClearReservedIps = slices.ContainsFunc(in.GetPinnedIps(), isOriginalIP)
	in.ReservedIps = slices.DeleteFunc(in.GetReservedIps(), isOriginalIP)
	in.PinnedIps = slices.DeleteFunc(in.GetPinnedIps(), isOriginalIP)
	in.Dns = slices.DeleteFunc(in.GetDns(), func(name *doproxyv1.DnsName) bool {
		return slices.ContainsFunc(original.GetIngress().GetDns(), func(other *doproxyv1.DnsName) bool { return fqdnOf(other) == fqdnOf(name) })
	})

	if url := own.GetBackups().GetUrl(); url != "" && url == original.GetBackups().GetUrl() {
		backup.Backups = &doproxyv1.Backups{Disabled: true}
	}
	if backup.GetNotifications() != nil && original.GetNotifications() != nil {
		dropReceivers(backup.GetNotifications(), hashNotifications(s, original.GetNotifications()))
	}
}

// hashNotifications returns notifications as the cluster would show them. If it rejects them, for example because they have another
// cluster's hashes, no restore has stored their secrets either.
func hashNotifications(s *session.Session, m *doproxyv1.Notifications) *doproxyv1.Notifications {
	plan, _ := applyAll(s, applyRequests(&session.Document{Settings: &doproxyv1.Settings{Notifications: m}}), true)
	return cmp.Or(plan.settings.GetSettings().GetNotifications(), m)
}

// dropReceivers removes the heartbeat and the webhooks that reach the same receiver as one of the original's.
func dropReceivers(own, original *doproxyv1.Notifications) {
	if own.GetHeartbeatUrl() == original.GetHeartbeatUrl() {
		own.HeartbeatUrl = ""
	}
	own.Webhooks = slices.DeleteFunc(own.GetWebhooks(), func(w *doproxyv1.Webhook) bool {
		return slices.ContainsFunc(original.GetWebhooks(), func(other *doproxyv1.Webhook) bool {
			return other.GetUrl() == w.GetUrl() && other.GetRoutingKey() == w.GetRoutingKey()
		})
	})
}

// awaitWithdrawal waits until the leader has dealt with the cluster's DNS records of some names.
func awaitWithdrawal(s *session.Session, names []string) error {
	if len(names) == 0 {
		return nil
	}
	s.Print("Waiting for the leader to delete this cluster's DNS records of " + output.Sanitize(view.List(names)) + ".\n")
	_, err := pollStatus(s, func(now *doproxyv1.GetStatusResponse) bool {
		return !slices.ContainsFunc(names, func(name string) bool { return publishes(now, name) })
	})
	return err
}

// pollStatus returns the first status that isDone accepts.
func pollStatus(s *session.Session, isDone func(*doproxyv1.GetStatusResponse) bool) (*doproxyv1.GetStatusResponse, error) {
	for {
		now, err := s.Status(1)
		if err != nil {
			return nil, progress.WaitError(s, err, progress.StatusHint)
		}
		if isDone(now) {
			return now, nil
		}
		select {
		case <-s.Ctx.Done(): // the next call reports it
		case <-time.After(time.Second):
		}
	}
}
