package launch

import (
	"context"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/remote/openssh"
	"github.com/doproxy/doproxy/internal/remote/provision"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// A new load balancer admits every admin, whichever of them runs launch. It gets the keys that the cluster's settings name, those of the
// invited admins, and the key of this run. A revoked key is deleted from the account, so no record or backup can bring it back.

// newestStatus returns the most recent status that a load balancer has reported, or nil. Agents respond without a quorum too.
func (pl *planner) newestStatus() (newest *pb.GetStatusResponse) {
	uid := pl.folder.read().UID
	for _, m := range pl.probes {
		isNewer := newest == nil || m.status.GetRevision() > newest.GetRevision()
		if m.status.GetUid() == uid && isNewer {
			newest = m.status
		}
	}
	return newest
}

// clusterKeys returns the keys that the cluster's settings name for new load balancers, from the best source that is left.
func (pl *planner) clusterKeys() []string {
	known := pl.folder.read()
	settings := pl.newestStatus().GetSettings()
	isBeforeHandOver := known.LoadBalancers != nil && !known.IsManaged
	var recorded []string
	if known.LoadBalancers != nil {
		recorded = known.LoadBalancers.SSHKeys
	}

	switch {
	case pl.isNew && pl.shared.Settings.LoadBalancers != nil:
		return pl.shared.Settings.LoadBalancers.SSHKeys
	case pl.isNew:
		return nil
	case pl.backup != nil:
		return provision.ConfiguredKeys(&pl.backup.settings)
	case isBeforeHandOver && !pl.rebuilds: // the first launch has not stored them yet
		return recorded
	case settings != nil && !pl.rebuilds:
		return provision.ConfiguredKeys(new(api.SettingsFromProto(settings)))
	case len(recorded) > 0:
		return recorded
	case len(known.ClusterKeys) > 0:
		return known.ClusterKeys
	}

	var authorized []string
	for _, m := range pl.probes {
		authorized = append(authorized, m.authorized...)
	}
	return sortedSet(authorized)
}

// listKeys returns the keys of new load balancers.
func (l *launcher) listKeys(ctx context.Context) ([]string, error) {
	known := l.folder.read()
	own := l.template.SSHKeys
	others := known.ClusterKeys
	if known.UID != "" {
		var err error
		if others, err = l.account.WithGrantedKeys(ctx, known.UID, others); err != nil {
			return nil, err
		}
	}
	if len(others) == 0 {
		return own, nil
	}

	existing, err := l.account.SSHKeys(ctx)
	if err != nil {
		return nil, err
	}
	for _, fingerprint := range provision.ExistingKeys(own, existing) {
		delete(existing, fingerprint)
	}
	return slices.Concat(own, provision.ExistingKeys(others, existing)), nil // the list may still lack a key that this run has added
}

// keysToStore returns load_balancers.ssh_keys for a new or rebuilt cluster.
func (l *launcher) keysToStore() []string {
	known := l.folder.read()
	hasNewUID := l.backup != nil && l.backup.UID != known.UID
	isGranted := known.IsDiscovered && len(known.SSHKeys) == 0
	if isGranted && !hasNewUID { // the key of this run is found by the uid
		return known.ClusterKeys
	}
	return sortedSet(slices.Concat(known.ClusterKeys, l.template.SSHKeys))
}

func sortedSet(all []string) []string { return slices.Compact(slices.Sorted(slices.Values(all))) }

// explainDenial returns the error about load balancers that reject this workstation's key. Its fix is not `access invite --ssh`, which
// needs every node and cannot grant the first admin's key. The comment after the key lets `access revoke` find the line.
func (c clients) explainDenial(ctx context.Context, denied []string, outcome string) error {
	line := provision.AuthorizedKey(c.ssh.key) + " doproxy:" + c.local.subject()
	script := openssh.Quote("echo " + line + " >>/root/.ssh/authorized_keys")

	f := refused("this workstation's SSH key is rejected by "+strings.Join(denied, ", ")+"; "+outcome,
		"another admin who can log in there must authorize it ("+c.describeOtherAdmins(ctx)+")")
	for _, name := range denied {
		f.Fix = append(f.Fix, "ask that admin to run `doproxy --context "+c.cluster+" ssh "+name+" "+script+"`")
	}
	f.Fix = append(f.Fix, "if no admin can, reset the droplet's root password at DigitalOcean, and run the quoted command in its console")
	return f
}

// describeOtherAdmins names those who may have a login. DigitalOcean does not report which keys a droplet has.
func (c clients) describeOtherAdmins(ctx context.Context) string {
	known := c.folder.read()
	var admins, invited []string
	if known.IsDiscovered {
		admins = append(admins, "the admin who launched the cluster")
	}

	granted, _ := c.account.GrantedKeys(ctx, known.UID) // the denial is the error to report
	for _, key := range granted {
		if key.Fingerprint != ssh.FingerprintLegacyMD5(c.ssh.key) {
			invited = append(invited, key.Holder)
		}
	}
	if len(invited) > 0 {
		admins = append(admins, "one of the invited admins: "+strings.Join(sortedSet(invited), ", "))
	}

	if len(admins) == 0 {
		return "whoever created the droplet"
	}
	return strings.Join(admins, ", or ")
}
