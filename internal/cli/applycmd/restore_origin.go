package applycmd

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// originOptions say what the backup of another cluster is restored for. Without a flag, that depends on whether the cluster still runs.
type originOptions struct {
	isCopy, takesOver bool

	// checkOrigin sets the rest. withdrawn are the DNS names that a copy gives back.
	withdrawn []string
	takeOver  *takeOver
}

func (o *originOptions) flags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&o.isCopy, "copy", false,
		"restore another cluster's backup without its DNS names, reserved IPs, notifications and backup folder")
	cmd.Flags().BoolVar(&o.takesOver, "take-over", false, "take those over once the pools serve, even if that cluster still responds")
	cmd.MarkFlagsMutuallyExclusive("copy", "take-over")
}

const drillFix = "to rehearse a restore, select a second cluster with --context NAME"

// checkOrigin warns about a backup from another cluster, and takes out of it what a copy must leave to the original. In a terminal it
// also requires confirmation.
func checkOrigin(s *session.Session, doc *session.Document, opts *fileOptions) error {
	origin, from := &opts.origin, cmp.Or(doc.Backup, new(config.Backup))
	if from.UID == "" && !origin.isCopy && !origin.takesOver {
		return nil
	}
	here, err := s.Status(1)
	if err != nil {
		return err
	}
	target := describeCluster(here.GetCluster(), here.GetUid())
	isOwn := here.GetUid() == "" || here.GetUid() == from.UID
	if origin.takesOver && opts.wait() {
		origin.takeOver = &takeOver{
			wanted: doc.Settings, backup: doc, before: here, folder: doc.Settings.GetBackups().GetUrl(), isOwnBackup: isOwn,
		}
	}
	if isOwn && origin.isCopy {
		return rejectCopy(s, "this backup is this cluster's own, so the restore would overwrite "+target)
	}
	if isOwn {
		return nil
	}

	source := describeCluster(from.Cluster, from.UID)
	opts.target = fmt.Sprintf(" of %s into %s", source, target)
	opts.ask = opts.ask || canAsk(s, opts)
	if origin.isCopy {
		return prepareCopy(s, doc, here, origin)
	}
	s.Warnf("this backup is from %s, not from %s: if the original cluster still runs, it keeps its droplets and this one creates "+
		"duplicates. If its store was lost, adopt its droplets instead: `doproxy rebuild --from-cloud --uid %s`", source, target,
		cmp.Or(output.Sanitize(from.UID), "UID"))
	if origin.takeOver == nil {
		spareRunningOriginal(s, doc, here, origin.takesOver)
	} else if shared := sharedSettings(doc.Settings); len(shared) > 0 {
		s.Noticef("once its pools serve, this cluster takes over the original's %s", view.List(shared))
	}
	return nil
}

func describeCluster(name, uid string) string {
	if uid == "" {
		return "an unknown cluster"
	}
	return fmt.Sprintf("cluster %s (uid %s)", output.Sanitize(name), output.Sanitize(uid))
}

func rejectCopy(s *session.Session, why string, fixes ...string) error {
	f := clierr.Usagef("--copy: %s; nothing was changed", why)
	f.Op, f.Fix = s.Op, append([]string{drillFix}, fixes...)
	return f
}

// spareRunningOriginal makes a restore a copy if the original cluster responds. isUnwaited means --take-over with --no-wait.
func spareRunningOriginal(s *session.Session, doc *session.Document, here *doproxyv1.GetStatusResponse, isUnwaited bool) {
	shared := view.List(sharedSettings(doc.Settings))
	address := output.Sanitize(findOriginal(s, doc, here))
	switch {
	case address == "" && shared == "":
		return
	case address == "":
		s.Warnf("no node of the original cluster is known to respond, so this one takes over its %s. To rehearse a restore, "+
			"run `doproxy restore --copy`", shared)
		return
	case shared == "":
		s.Warnf("the original cluster still responds at %s", address)
	case isUnwaited:
		s.Warnf("the original cluster still responds at %s, so its %s are not taken over before the pools serve: run this command again "+
			"without --no-wait", address, shared)
	case hasTraffic(here, doc.Settings):
		s.Warnf("the original cluster still responds at %s, and this one has some of its traffic, so its %s stay as they are. If that "+
			"is a mistake, run `doproxy restore --copy`", address, shared)
	default:
		s.Warnf("the original cluster still responds at %s, so it keeps its %s. To take them over, run `doproxy restore --take-over`",
			address, shared)
	}

	if !isUnwaited && !hasTraffic(here, doc.Settings) {
		dropOwnWork(s, doc)
	}
	if shared != "" {
		keepOwnSettings(doc.Settings, here.GetSettings())
	}
}

// sharedSettings names the settings of a backup through which two clusters would interfere with each other.
func sharedSettings(m *doproxyv1.Settings) (names []string) {
	add := func(isSet bool, name string) {
		if isSet {
			names = append(names, name)
		}
	}
	add(len(m.GetIngress().GetDns()) > 0, "DNS names")
	add(len(m.GetIngress().GetReservedIps()) > 0, "reserved IPs")
	add(m.GetNotifications().GetHeartbeatUrl() != "", "heartbeat")
	add(len(m.GetNotifications().GetWebhooks()) > 0, "webhooks")
	add(m.GetBackups().GetUrl() != "", "backup folder")
	return names
}

// keepOwnSettings replaces the shared settings of a backup with those that this cluster has. The copy's load balancers stay as they are.
func keepOwnSettings(backup, own *doproxyv1.Settings) {
	backup.Ingress = cmp.Or(backup.GetIngress(), &doproxyv1.Ingress{})
	backup.Ingress.Dns = own.GetIngress().GetDns()
	backup.Ingress.ReservedIps = own.GetIngress().GetReservedIps()
	backup.Ingress.PinnedIps = own.GetIngress().GetPinnedIps()
	backup.Notifications = own.GetNotifications()
	backup.Backups = nil
	backup.LoadBalancers = nil
}
