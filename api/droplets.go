package api

import (
	"net/netip"

	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

var phases = map[inventory.Phase]pb.Phase{
	inventory.Requested: pb.Phase_PHASE_REQUESTED,
	inventory.Booting:   pb.Phase_PHASE_BOOTING,
	inventory.Serving:   pb.Phase_PHASE_SERVING,
	inventory.Draining:  pb.Phase_PHASE_DRAINING,
	inventory.Deleting:  pb.Phase_PHASE_DELETING,
}

// Droplet is a droplet with what the live nodes report of it. Its health is shared.
func (r *Reports) Droplet(d *inventory.Droplet) *pb.Droplet {
	m := &pb.Droplet{
		Name:              DropletName(d.Pool, d.Name),
		Hostname:          Hostname(d),
		Pool:              PoolName(d.Pool),
		Phase:             phases[d.Phase], // unspecified for one that this program does not know
		PhaseTime:         Timestamp(d.Since),
		Id:                d.ID,
		Status:            d.Status,
		PrivateIpv4:       addressToProto(d.PrivateIPv4),
		PublicIpv4:        addressToProto(d.PublicIPv4),
		PublicIpv6:        addressToProto(d.PublicIPv6),
		Region:            d.Region,
		Size:              d.Size,
		Image:             d.Image,
		PriceHourlyMicros: int64(d.PriceHourly),
		CreateTime:        Timestamp(d.Created),
		ServeTime:         Timestamp(d.Served),
		Adopted:           d.Adopted,
		Protected:         d.Protected,
		Generation:        d.Generation,
		UnhealthyTime:     Timestamp(d.UnhealthySince),
		Variant:           d.Variant,
		PlacementReason:   d.Placed,
		Capacity:          int32(d.Capacity),
		Weight:            int32(d.Weight),
		Reason:            d.Reason,
		ReasonType:        string(d.ReasonType),
		NodesServing:      int32(r.CountServing(d)),
		NodesLive:         int32(len(r.Nodes)),
		Health:            r.Health(d),
	}
	if d.Boot != nil && d.Phase == inventory.Booting {
		m.BootMessage = d.Boot.Message
	}
	if d.HealthFailure != nil && d.Phase == inventory.Serving {
		m.HealthFailure = d.HealthFailure.Message
	}
	if u := d.Upstream; u != nil {
		m.Status = StatusMember
		if u.Tag == "" {
			m.Id = 0
		}
		if u.IsRemoved {
			m.ReasonType = string(inventory.ReasonRemoved)
		}
	}
	if d.Replaces != "" {
		m.Replaces = DropletName(d.Pool, d.Replaces)
	}
	if d.IsEjected() {
		m.Ejection = &pb.Ejection{StartTime: Timestamp(d.Ejection.Since), EndTime: Timestamp(d.Ejection.Until), Count: int32(d.Ejection.Count),
			Reason: d.Ejection.Reason}
	}
	return m
}

// StatusMember is the status of an existing server in a pool with members.
const StatusMember = "member"

// Hostname returns the name by which users know a droplet or a member.
func Hostname(d *inventory.Droplet) string {
	if d.Upstream != nil {
		return d.Upstream.Name
	}
	return d.Name
}

func addressToProto(a netip.Addr) string {
	if !a.IsValid() {
		return ""
	}
	return a.String()
}
