package launch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/remote/cloudaccess"
	"github.com/doproxy/doproxy/internal/remote/provision"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// remains is what an undo removes, and what it leaves.
type remains struct {
	uid      string // empty if it is not known
	machines []cloud.Droplet
	// wasChanging says that the leader was adding or removing a load balancer when it was paused.
	wasChanging bool
	// pooled are the droplets of the cluster's pools, without those that stay: they are protected, or older than the cluster.
	pooled, staying []cloud.Droplet
	// protected has the IDs of the protected droplets, and isChecked says that the cluster has listed them all.
	protected []int64
	isChecked bool
	// isUnclear says that the cluster cannot be asked which of its droplets are protected: then all stay.
	isUnclear    bool
	addresses    []netip.Addr
	firewall     *cloudaccess.Firewall
	fingerprints []string // of login keys
	tags         []string
	// records are the cluster's DNS records that point at its load balancers, and keptRecords describes its others.
	records     []dnsRecord
	keptRecords []string
	// poolFirewalls are those that the leader created.
	poolFirewalls []cloudaccess.Firewall
	// others are the remaining resources that stay, each with the reason and what to do.
	others []string
}

func (r *remains) isEmpty() bool {
	return len(r.machines)+len(r.pooled)+len(r.addresses)+len(r.fingerprints)+len(r.tags)+len(r.firewalls())+len(r.records) == 0
}

// findRemains finds what launch has made, from the record and from the account alone. member is a load balancer that answers for the
// cluster, or nil.
func (u *undoer) findRemains(ctx context.Context, deletesPools bool) (*remains, *provision.Remote, error) {
	if err := u.account.confirmReservation(ctx); err != nil {
		return nil, nil, err
	}

	r, known := &remains{}, u.folder.read()
	for name, m := range known.Machines {
		if !m.Requested.IsZero() && m.Droplet == 0 {
			u.console.Noticef("checking whether the unconfirmed request to create %s succeeded", name)
			if _, err := u.account.findMachine(ctx, name, m.Requested.Add(u.settle)); err != nil {
				return nil, nil, err
			}
		}
	}
	s, err := u.account.look(ctx)
	if err != nil {
		return nil, nil, err
	}
	for _, d := range s.tagged {
		if provision.IsMachine(u.cluster, known.nodeName(d)) || provision.HostKeyOf(d) != "" {
			r.machines = append(r.machines, d)
		}
	}
	slices.SortFunc(r.machines, func(a, b cloud.Droplet) int { return strings.Compare(a.Name, b.Name) })
	r.findFirewall(u.cluster, s)
	r.findAddresses(u.cluster, &known, s)
	if err := u.findLoginKeys(ctx, r, s); err != nil {
		return nil, nil, err
	}
	isMissing := known.mayHaveDroplets() && !r.hasTraceOf(u.cluster, &known, s)
	if isMissing || s.hasNamesake(u.cluster, &known) {
		return nil, nil, notInAccount(u.cluster, u.folder.path)
	}
	member, now := u.ssh.anyMember(ctx, r.machines)
	r.uid = cmp.Or(known.UID, s.markedUID(u.cluster))
	if now != nil {
		r.uid = now.Uid
	}
	r.records = slices.Clone(known.Records)
	r.addRecords(now)
	if r.uid != "" {
		err = cmp.Or(u.findPooled(ctx, r, &known, member, deletesPools), u.findGrantedKeys(ctx, r))
	} else if known.Founder != "" || !u.folder.isKnown() && (len(r.machines) > 0 || r.firewall != nil) {
		for _, uid := range s.unmarkedUIDs() {
			r.others = append(r.others, fmt.Sprintf("%s with the tag %s, still billed: launch cannot tell which cluster owns them. List "+
				"them with `doctl compute droplet list --tag-name %[2]s`", counted(s.countPooled(uid), "droplet"), cloud.ClusterTag(uid)))
		}
	}
	r.findTags(u.cluster, &known, s)
	r.findPoolFirewalls(u.cluster, s)
	return r, member, err
}

const otherTeamFix = "check that the DigitalOcean token belongs to the team in which the cluster was launched"

func notInAccount(cluster, directory string) error {
	return refused("this account has nothing of the cluster "+cluster+" that this machine knows; nothing was changed",
		otherTeamFix, "if the cluster is already deleted, remove "+directory+" and run `doproxy context delete "+cluster+"`")
}

// hasNamesake reports whether the account's load balancers of this name belong to another cluster than the recorded one.
// SSH cannot tell, because it reaches the recorded addresses with any token.
func (s *observed) hasNamesake(cluster string, known *record) bool {
	if known.UID == "" && !known.mayHaveDroplets() {
		return false // nothing is recorded to compare with
	}
	if len(s.tagged) == 0 || s.hasMachineOf(known) {
		return false
	}
	return s.markedUID(cluster) != "" && !s.isMarked(cluster, known.UID)
}

func (s *observed) hasMachineOf(known *record) bool {
	for _, m := range known.Machines {
		if slices.Contains(ids(s.tagged), m.Droplet) {
			return true
		}
	}
	return false
}

// mayHaveDroplets reports whether droplets were created, and no undo has deleted them.
func (r *record) mayHaveDroplets() bool {
	if r.IsEmptied {
		return false
	}
	for _, m := range r.Machines {
		if m.Droplet != 0 {
			return true
		}
	}
	return r.UID != ""
}

// hasTraceOf reports whether the account has anything of the recorded cluster. A name alone counts only until the cluster has a uid,
// because another team may use the same name.
func (r *remains) hasTraceOf(cluster string, known *record, s *observed) bool {
	if s.hasMachineOf(known) {
		return true
	}
	hasOwnKey := len(r.fingerprints) > 0 && !known.IsDiscovered
	if hasOwnKey || slices.Contains(r.addresses, known.ReservedIP) {
		return true
	}
	if known.UID == "" {
		_, hasTag := s.tags[tagOf(cluster)]
		return hasTag
	}
	return s.isMarked(cluster, known.UID) || s.countPooled(known.UID) > 0
}

// findFirewall finds the cluster's firewall. It stays if it also protects other droplets.
func (r *remains) findFirewall(cluster string, s *observed) {
	f := s.firewall(cluster)
	if f == nil {
		return
	}
	if len(f.Tags) > 0 || slices.ContainsFunc(f.Droplets, func(id int) bool { return !slices.Contains(ids(r.machines), int64(id)) }) {
		r.others = append(r.others, "firewall "+f.Name+": it also applies to other droplets")
		return
	}
	r.firewall = f
}

// findAddresses finds the reserved IPs that launch created. One that another droplet holds by now stays, as do the user's own.
func (r *remains) findAddresses(cluster string, known *record, s *observed) {
	marked := s.markedAddresses(cluster)
	for _, ip := range s.reserved {
		isHeld := slices.Contains(ids(r.machines), ip.Droplet)
		isOwn := ip.Address == known.ReservedIP || slices.Contains(marked, ip) ||
			known.Reserves && !known.ReservedIP.IsValid() && isHeld && ip.Address.Is4() // the response to its create was lost
		switch {
		case isOwn && (isHeld || ip.Droplet == 0):
			r.addresses = append(r.addresses, ip.Address)
		case isOwn:
			r.keepAddress(ip)
		case isHeld:
			r.others = append(r.others, fmt.Sprintf("reserved IP %s: launch has no record of creating it. DigitalOcean bills a reserved "+
				"IPv4 address while it is unassigned", ip.Address))
		}
	}
}

// keepAddress leaves a reserved IP to the other droplet that holds it.
func (r *remains) keepAddress(ip cloud.ReservedIP) {
	r.addresses = slices.DeleteFunc(r.addresses, func(address netip.Addr) bool { return address == ip.Address })
	r.others = append(r.others, fmt.Sprintf("reserved IP %s: it is assigned to droplet %d, which is not one of the load balancers",
		ip.Address, ip.Droplet))
}

// keepMovedAddresses checks the holders again once the load balancers are gone. The plan's list may have shown the previous holder of an
// address that had just been moved, and a release cannot be undone.
func (u *undoer) keepMovedAddresses(ctx context.Context, r *remains) error {
	if len(r.addresses) == 0 {
		return nil
	}
	all, err := u.account.ReservedIPv4s(ctx)
	if err != nil {
		return err
	}

	for _, ip := range all {
		hasOtherHolder := ip.Droplet != 0 && !slices.Contains(ids(r.machines), ip.Droplet)
		if !hasOtherHolder || !slices.Contains(r.addresses, ip.Address) {
			continue
		}
		_, err := reread(ctx, u.invocation, func(ctx context.Context) (cloud.Droplet, error) { return u.account.Droplet(ctx, ip.Droplet) })
		if errors.Is(err, cloud.ErrNotFound) { // a load balancer that the plan did not have yet
			continue
		}
		if err != nil {
			return err
		}
		r.keepAddress(ip)
	}
	return nil
}

// findLoginKeys finds the cluster's own key in the account: by its fingerprint, or without the folder by its name.
func (u *undoer) findLoginKeys(ctx context.Context, r *remains, s *observed) (err error) {
	if len(u.folder.read().SSHKeys) > 0 {
		return u.ssh.useAgent(ctx)
	}
	if !u.folder.isKnown() || u.folder.read().IsDiscovered {
		if _, wasLaunched := s.tags[tagOf(u.cluster)]; wasLaunched {
			r.fingerprints, err = u.account.SSHKeysNamed(ctx, firewallOf(u.cluster))
		}
		if err != nil || !u.folder.isKnown() {
			return err
		}
	}
	key, err := u.ssh.useOwnKey()
	if err != nil {
		return err
	}
	keys, err := u.account.SSHKeys(ctx)
	if fingerprint := ssh.FingerprintLegacyMD5(key); keys[fingerprint] != "" && !slices.Contains(r.fingerprints, fingerprint) {
		r.fingerprints = append(r.fingerprints, fingerprint)
	}
	return err
}

// findGrantedKeys finds the keys of invited administrators. A token that may not list keys leaves them.
func (u *undoer) findGrantedKeys(ctx context.Context, r *remains) error {
	var err error
	if r.fingerprints, err = u.account.WithGrantedKeys(ctx, r.uid, r.fingerprints); cloud.IsRefused(err, http.StatusForbidden) {
		return nil
	}
	return err
}

// findPooled finds the droplets of the cluster's pools, and tells those apart that are not to go.
func (u *undoer) findPooled(ctx context.Context, r *remains, known *record, member *provision.Remote, deletesPools bool) error {
	all, err := u.account.Tagged(ctx, cloud.ClusterTag(r.uid))
	if err != nil || len(all) == 0 {
		return err
	}
	r.protected, r.isChecked = protectedDroplets(ctx, member)
	isKnown := r.isChecked || known.IsUndone // an undo records the protected droplets before it deletes the load balancers
	if !isKnown && !deletesPools {
		r.isUnclear, r.staying = true, all
		return nil
	}
	known.Kept = append(known.Kept, r.protected...)
	for _, d := range all {
		if slices.Contains(known.Kept, d.ID) || d.Created.Before(known.Began) {
			r.staying = append(r.staying, d)
		} else {
			r.pooled = append(r.pooled, d)
		}
	}
	return nil
}

// recheckProtection rejects a plan that may have become outdated while the prompt was open.
func (r *remains) recheckProtection(ctx context.Context, member *provision.Remote) error {
	const fix = "run the same command again"
	if !r.isChecked {
		return nil
	}
	protected, isKnown := protectedDroplets(ctx, member)
	if !isKnown {
		return cmp.Or[error](ctx.Err(), refused("the cluster has stopped responding since the plan was made; nothing was changed", fix))
	}
	for _, id := range protected {
		if !slices.Contains(r.protected, id) {
			return refused(fmt.Sprintf("droplet %d has been protected since the plan was made; nothing was changed", id), fix)
		}
	}
	return nil
}

// protectedDroplets asks a member, which may be nil, for the IDs of the protected droplets.
func protectedDroplets(ctx context.Context, member *provision.Remote) (protected []int64, isKnown bool) {
	for request := new(pb.ListDropletsRequest); member != nil; {
		page, err := call(ctx, member, (*client.Client).ListDroplets, request)
		if err != nil {
			break
		}
		for _, d := range page.GetDroplets() {
			if d.GetProtected() {
				protected = append(protected, d.GetId())
			}
		}
		if request.PageToken = page.GetNextPageToken(); request.PageToken == "" {
			return protected, true
		}
	}
	return protected, false
}

// findTags finds the tags that nothing has any more afterwards. While it is unclear what becomes of the pools' droplets, the marker that
// finds them stays.
func (r *remains) findTags(cluster string, known *record, s *observed) {
	own := slices.Clone(known.Tags)
	if r.firewall != nil || s.firewall(cluster) == nil {
		own = append(own, tagOf(cluster))
	}
	for _, rest := range s.tagsAfter(tagOf(cluster) + ":") {
		if marker := tagOf(cluster) + ":" + rest; !r.isUnclear || marker != uidMarker(cluster, r.uid) {
			own = append(own, marker)
		}
	}
	if r.uid != "" && len(r.staying) == 0 {
		own = append(own, cloud.ClusterTag(r.uid), cloud.KeptTag(r.uid))
	}
	for _, label := range s.tagsAfter(cloud.ReleaseTag(r.uid, "")) {
		own = append(own, cloud.ReleaseTag(r.uid, label))
	}
	leaving := map[string]int{}
	for _, d := range slices.Concat(r.machines, r.pooled) {
		for _, tag := range d.Tags {
			leaving[tag]++
			if cloud.IsPoolTag(tag) {
				own = append(own, tag)
			}
		}
	}
	slices.Sort(own)
	for _, tag := range slices.Compact(own) {
		if count, exists := s.tags[tag]; exists && count <= leaving[tag] {
			r.tags = append(r.tags, tag)
		}
	}
}

// addUnused adds the firewalls and tags that are unused now that the droplets are deleted. The plan misses them if the leader was
// creating or deleting a droplet.
func (r *remains) addUnused(cluster string, s *observed) {
	now, known := &remains{uid: r.uid, staying: r.staying, firewall: r.firewall}, &record{}
	for _, d := range r.pooled {
		known.Tags = append(known.Tags, d.Tags...)
	}
	known.Tags = slices.DeleteFunc(known.Tags, func(tag string) bool { return !cloud.IsPoolTag(tag) })
	now.findTags(cluster, known, s)
	now.findPoolFirewalls(cluster, s)
	for _, f := range now.poolFirewalls {
		r.poolFirewalls = append(slices.DeleteFunc(r.poolFirewalls, func(old cloudaccess.Firewall) bool { return old.ID == f.ID }), f)
		r.others = slices.DeleteFunc(r.others, func(other string) bool { return other == keptFirewall(f.Name) })
	}
	r.tags = append(r.tags, now.tags...)
	slices.Sort(r.tags)
	r.tags = slices.Compact(r.tags)
}

func ids(droplets []cloud.Droplet) []int64 {
	all := make([]int64, len(droplets))
	for i := range droplets {
		all[i] = droplets[i].ID
	}
	return all
}
