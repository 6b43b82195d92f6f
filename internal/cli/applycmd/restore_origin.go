package applycmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// probeTime is how long the load balancers of a backup's cluster have to accept a connection.
const probeTime = 3 * time.Second

// originOptions say what the backup of another cluster is restored for. Without either, that depends on whether the cluster still runs.
type originOptions struct{ isCopy, takesOver bool }

func (o *originOptions) flags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&o.isCopy, "copy", false,
		"restore another cluster's backup without its DNS names, reserved IPs, notifications and backup folder")
	cmd.Flags().BoolVar(&o.takesOver, "take-over", false, "restore those too, even if that cluster still responds")
	cmd.MarkFlagsMutuallyExclusive("copy", "take-over")
}

// checkOrigin warns about a backup from another cluster, and takes out of it what a copy must leave to the original. In a terminal it
// also requires confirmation.
func checkOrigin(s *session.Session, doc *session.Document, opts *applyOptions) error {
	from := doc.Backup
	if from == nil || from.UID == "" {
		return nil
	}
	here, err := s.Status(1)
	if err != nil {
		return err
	}
	if here.GetUid() == "" || here.GetUid() == from.UID {
		return nil
	}
	source := fmt.Sprintf("cluster %s (uid %s)", output.Sanitize(from.Cluster), output.Sanitize(from.UID))
	target := fmt.Sprintf("cluster %s (uid %s)", output.Sanitize(here.GetCluster()), output.Sanitize(here.GetUid()))
	if opts.origin.isCopy {
		s.Noticef("this backup is from %s, which keeps its droplets; %s creates its own", source, target)
	} else {
		s.Warnf("this backup is from %s, not from %s: if the original cluster still runs, it keeps its droplets and this one creates "+
			"duplicates. If its store was lost, adopt its droplets instead: `doproxy rebuild --from-cloud --uid %s`", source, target,
			output.Sanitize(from.UID))
	}
	opts.target = fmt.Sprintf(" of %s into %s", source, target)
	opts.ask = opts.ask || canAsk(s, opts)

	shared := sharedSettings(doc.Settings)
	if len(shared) == 0 || opts.origin.takesOver {
		return nil
	}
	if opts.origin.isCopy {
		s.Noticef("the original cluster keeps its %s", view.List(shared))
		keepOwnSettings(doc.Settings, here.GetSettings())
	} else if node := respondingNode(s, from, here); node != "" {
		s.Warnf("the original cluster still responds at %s, so it keeps its %s. To take them over, run `doproxy restore --take-over`",
			output.Sanitize(node), view.List(shared))
		keepOwnSettings(doc.Settings, here.GetSettings())
	} else {
		s.Warnf("no node of the original cluster is known to respond, so this one takes over its %s. To rehearse a restore, "+
			"run `doproxy restore --copy`", view.List(shared))
	}
	return nil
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

// respondingNode returns the address of a load balancer of the backup's cluster that accepts connections, or "". An address that this
// cluster has now does not count.
func respondingNode(s *session.Session, from *config.Backup, here *doproxyv1.GetStatusResponse) string {
	ctx, cancel := context.WithTimeout(s.Ctx, probeTime)
	defer cancel()
	own := nodeAddresses(here)
	addresses := strings.Fields(from.Nodes)
	responding := make([]string, len(addresses))
	var probes sync.WaitGroup
	for i, address := range addresses {
		if slices.Contains(own, address) {
			continue
		}
		probes.Go(func() {
			if conn, err := s.Options.Dial(ctx, "tcp", address); err == nil {
				_ = conn.Close()
				responding[i] = address
			}
		})
	}
	probes.Wait()
	return cmp.Or(responding...)
}

// nodeAddresses returns where a cluster's load balancers accept clients.
func nodeAddresses(status *doproxyv1.GetStatusResponse) (all []string) {
	for _, n := range status.GetNodes() {
		all = append(all, config.ClientAddress(n.GetPublicIpv4(), n.GetAddresses())...)
	}
	return all
}
