package applycmd

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/remote/bucket"
	"github.com/doproxy/doproxy/inventory"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// locateTime is how long the leader has to find out where a reserved IP is. The wait for the settings then explains why it has not.
const locateTime = time.Minute

// takeOver has the steps of `restore --take-over`, in their order. On nil they take nothing over. Each may be repeated.
type takeOver struct {
	wanted      *doproxyv1.Settings // of the backup
	folder      string              // its backups.url, which wanted lacks if the cluster has a folder already
	before      *doproxyv1.GetStatusResponse
	backup      *session.Document
	isOwnBackup bool
	isDeferred  bool
}

// isIncomplete reports whether there is something to take even if the cluster has the backup's settings.
func (t *takeOver) isIncomplete() bool {
	if t == nil {
		return false
	}
	lacksAddress := len(heldAddresses(t.before, t.wanted)) < len(t.wanted.GetIngress().GetReservedIps())
	return lacksAddress || len(conditionsOf(t.before, condition.BackupHeld)) > 0
}

// deferSettings takes the shared settings out of the requests, so that no client arrives before the pools serve.
func (t *takeOver) deferSettings(reqs []*doproxyv1.ApplyRequest) {
	if t == nil || t.isOwnBackup || len(sharedSettings(t.wanted)) == 0 {
		return
	}
	first := proto.CloneOf(t.wanted)
	keepOwnSettings(first, t.before.GetSettings())
	reqs[0].Object = &doproxyv1.ApplyRequest_Settings{Settings: first}
	t.isDeferred = true
}

// showSettings continues a change after the steps of its pools. It checks that these serve, and only then applies the deferred settings.
// On nil it shows the remaining steps.
func (t *takeOver) showSettings(s *session.Session, c *progress.Change, done applyResult) error {
	if t == nil {
		return showSettings(c)
	}
	if err := t.checkReady(s, done.pools); err != nil {
		return err
	}
	if !t.isDeferred {
		return t.awaitSettings(s, c)
	}

	operation, err := t.applySettings(s, done)
	if err != nil {
		return err
	}
	return progress.FollowChange(s, operation, 0, func(rest *progress.Change) error { return t.awaitSettings(s, rest) })
}

// applySettings applies the deferred settings, adds them to done, and returns their operation.
func (t *takeOver) applySettings(s *session.Session, done applyResult) (operation string, err error) {
	reqs := applyRequests(&session.Document{Settings: t.wanted})
	reqs[0].Etag = done.settings.GetSettings().GetEtag()
	rest, err := applyAll(s, reqs, false)
	if err != nil {
		return "", err
	}
	if rest.hasChanges() {
		rest.print(s, true)
	}

	done.settings.Settings = rest.settings.GetSettings()
	done.settings.Changes = append(done.settings.Changes, rest.settings.GetChanges()...)
	return rest.operation, nil
}

// awaitSettings shows the steps of the settings, and moves the reserved IPs before that of ingress. It ignores stored results, because
// the server does not wait for that move.
func (t *takeOver) awaitSettings(s *session.Session, c *progress.Change) error {
	for c.Next() != nil {
		if c.Next().GetSubject() == change.Ingress {
			if err := t.moveAddresses(s); err != nil {
				return err
			}
		}
		if _, err := c.AwaitAgain(); err != nil {
			return err
		}
	}
	return nil
}

// moveAddresses takes the reserved IPs that a droplet outside the cluster holds. The leader takes unassigned ones automatically.
func (t *takeOver) moveAddresses(s *session.Session) error {
	for _, address := range t.wanted.GetIngress().GetReservedIps() {
		deadline := s.Options.Now().Add(locateTime)
		now, err := pollStatus(s, func(now *doproxyv1.GetStatusResponse) bool {
			return holds(now, address) || isForeign(now, address) || s.Options.Now().After(deadline)
		})
		if err == nil && (holds(now, address) || isForeign(now, address)) {
			err = moveAddress(s, address, now)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func isForeign(here *doproxyv1.GetStatusResponse, address string) bool {
	return slices.ContainsFunc(conditionsOf(here, inventory.EventForeignReservedIP), func(c *doproxyv1.Condition) bool {
		return c.GetParameters()[inventory.ParameterAddress] == address
	})
}

// moveAddress brings an address to its holder in this cluster, from which another cluster may just have taken it, or else to any node.
func moveAddress(s *session.Session, address string, here *doproxyv1.GetStatusResponse) error {
	var before *doproxyv1.ReservedIp
	for _, ip := range here.GetReservedIps() {
		if ip.GetAddress() == address {
			before = ip
		}
	}

	req := &doproxyv1.FailoverRequest{Name: "reservedIps/" + address, Node: before.GetNode()}
	// A retry could move the address twice.
	m, err := progress.FirstResponse(s, client.Retry{Persist: true}, s.Failover, req)
	if err != nil {
		return err
	}
	last, err := progress.Follow(s, api.MoveID(m.GetReservedIp()), progress.StatusHint)
	if err != nil {
		return err
	}
	after := last.GetFailover().GetReservedIp()
	if hasMoved := before.GetNode() == "" || !proto.Equal(before.GetAssignTime(), after.GetAssignTime()); hasMoved {
		s.Print(output.Sanitize(fmt.Sprintf("Moved %s to %s.", address, output.NodeID(after.GetNode()))) + "\n")
	}
	return nil
}

// finish takes the backup folder, and lists what only the operator can do.
func (t *takeOver) finish(s *session.Session) error {
	if t == nil {
		return nil
	}
	now, err := s.Status(1)
	if err != nil {
		return progress.WaitError(s, err, progress.StatusHint)
	}

	for _, c := range conditionsOf(now, condition.DNSForeign) {
		s.Warnf("%s. If the original cluster runs, remove the name from its ingress.dns, or it recreates the record. Then, %s",
			output.Sanitize(c.GetMessage()), output.Sanitize(c.GetFix()))
	}
	if !t.isOwnBackup && t.wanted.GetNotifications().GetHeartbeatUrl() != "" {
		s.Noticef("while the original cluster runs, it sends the same heartbeat, which would hide an outage of this one: remove its " +
			"notifications, or shut it down")
	}

	switch own := now.GetSettings().GetBackups().GetUrl(); {
	case t.folder == "" || own == "":
	case own != t.folder:
		s.Noticef("this cluster keeps its own backup folder, %s", output.Sanitize(own))
	default:
		if err := claimFolder(s, now); err != nil {
			return s.Fail(fmt.Errorf("everything but the backup folder was taken over: %w", err),
				"run this command again, or choose another folder with `doproxy backup enable`")
		}
	}
	return nil
}

// claimFolder writes the cluster's first backup into its folder. A folder belongs to the cluster of its newest backup, so this one's leader
// continues there, and the other one's stops.
func claimFolder(s *session.Session, here *doproxyv1.GetStatusResponse) error {
	doc, _, err := export(s, true)
	if err != nil {
		return err
	}
	settings := api.SettingsFromProto(doc.Settings).Backups
	if !settings.IsEnabled() {
		return nil
	}
	folder, err := workstation(s).OpenWith(settings.URL, bucket.Credentials{ID: settings.AccessKeyID, Secret: settings.SecretAccessKey})
	if err != nil {
		return err
	}
	names, err := folder.List(s.Ctx)
	if err != nil {
		return err
	}

	next := bucket.Backup{Time: s.Options.Now().UTC().Truncate(time.Second), UID: here.GetUid()}
	existing := bucket.Until(bucket.Backups(names...), next.Time)
	if len(existing) == 0 || existing[len(existing)-1].UID == next.UID {
		return nil
	}
	if newest := existing[len(existing)-1]; !next.Time.After(newest.Time) {
		next.Time = newest.Time.Add(time.Second)
	}

	doc.NodeAddresses = nodeAddresses(here)
	sealed, err := sealBackup(s, doc, here.GetCluster(), next, settings)
	if err != nil {
		return err
	}
	if err := folder.Put(s.Ctx, next.Name(), sealed); err != nil {
		return err
	}
	s.Print("Took over the backup folder with " + output.Sanitize(folder.URL(next.Name())) + ".\n")
	return nil
}

func sealBackup(s *session.Session, doc *session.Document, cluster string, b bucket.Backup, settings *inventory.Backups) ([]byte, error) {
	body, err := s.Options.Format(*doc)
	if err != nil {
		return nil, err
	}
	content, err := doc.FormatBackup(output.Sanitize(cluster), output.Sanitize(b.UID), b.Time, body)
	if err != nil {
		return nil, err
	}
	return bucket.Seal(settings, b.Name(), content)
}
