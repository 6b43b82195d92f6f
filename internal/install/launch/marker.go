package launch

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/cloud"
)

// A marker is a tag that no resource has. Its name records at DigitalOcean what belongs to a cluster of some name, and outlives both the
// load balancers and the cluster's folder. Reserved IPs cannot be tagged, and the tag of pool droplets has the uid but not the name.

// uidMarker returns the marker of a cluster's uid, such as doproxy-lb:shop:uid:01J9Z.
func uidMarker(cluster, uid string) string { return tagOf(cluster) + ":uid:" + uid }

// addressMarker returns the marker of the reserved IP that launch created, such as doproxy-lb:shop:ip:203-0-113-7.
func addressMarker(cluster, address string) string {
	return tagOf(cluster) + ":ip:" + strings.ReplaceAll(address, ".", "-")
}

// writeMarkers creates the markers of what the record has so far.
func (a *resources) writeMarkers(ctx context.Context) error {
	known := a.folder.read()
	var markers []string
	if known.ReservedIP.IsValid() {
		markers = append(markers, addressMarker(a.cluster, known.ReservedIP.String()))
	}
	if known.UID != "" && known.HasEtcd {
		markers = append(markers, etcdMarker(a.cluster, known.UID))
	}
	if known.UID != "" {
		markers = append(markers, uidMarker(a.cluster, known.UID))
	}
	for _, marker := range markers {
		if err := a.repeat(ctx, func() error { return a.CreateTag(ctx, marker) }); err != nil {
			return err
		}
	}
	return nil
}

// tagsAfter returns the rest of the names of the tags that have a prefix, sorted.
func (s *observed) tagsAfter(prefix string) (all []string) {
	for _, tag := range slices.Sorted(maps.Keys(s.tags)) {
		if rest, ok := strings.CutPrefix(tag, prefix); ok {
			all = append(all, rest)
		}
	}
	return all
}

// markedUID returns the uid that is marked as a cluster's, or "". Of several it prefers one that has droplets.
func (s *observed) markedUID(cluster string) (uid string) {
	for _, marked := range s.tagsAfter(uidMarker(cluster, "")) {
		if s.countPooled(marked) > 0 || s.countPooled(uid) == 0 {
			uid = marked
		}
	}
	return uid
}

// isMarked reports whether the cluster of this name has, or once had, a uid.
func (s *observed) isMarked(cluster, uid string) bool {
	_, exists := s.tags[uidMarker(cluster, uid)]
	return exists
}

// countPooled returns how many droplets the pools of a cluster have.
func (s *observed) countPooled(uid string) int { return s.tags[cloud.ClusterTag(uid)] }

// markedAddresses returns the account's reserved IPs that are marked as a cluster's.
func (s *observed) markedAddresses(cluster string) []cloud.ReservedIP {
	return slices.DeleteFunc(slices.Clone(s.reserved), func(ip cloud.ReservedIP) bool {
		_, isMarked := s.tags[addressMarker(cluster, ip.Address.String())]
		return !isMarked
	})
}

// unmarkedUIDs returns the clusters that have droplets and no marker: `doproxy setup` or a version without markers has created them.
func (s *observed) unmarkedUIDs() []string {
	markers := s.tagsAfter(tagOf(""))
	return slices.DeleteFunc(s.tagsAfter(cloud.ClusterTag("")), func(uid string) bool {
		return s.countPooled(uid) == 0 || slices.ContainsFunc(markers, func(rest string) bool {
			cluster, _, _ := strings.Cut(rest, ":")
			return tagOf(rest) == uidMarker(cluster, uid)
		})
	})
}
