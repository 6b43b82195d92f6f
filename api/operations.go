package api

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Kinds of operations, which stand in their names.
const (
	OperationSize      = "size"
	OperationApply     = "apply"
	OperationRebalance = "rebalance"
	OperationRollout   = "rollout"
	OperationVerdict   = "verdict"
	OperationDrain     = "drain"
	OperationRestart   = "restart"
)

// OperationName returns the name of an operation, such as "operations/pools.web.size". proto/doproxy/v1/operation_service.proto has
// all forms.
func OperationName(parts ...string) string { return "operations/" + strings.Join(parts, ".") }

// MoveID returns the last part of the name of the operation that brings a reserved IP where its record says.
func MoveID(ip *pb.ReservedIp) string {
	id, to := "reservedIps."+ip.GetAddress(), ID(ip.GetRequestedNode())
	switch {
	case to == Wildcard && ip.GetNode() != "":
		return id + ".from." + ID(ip.GetNode())
	case to == "":
		to = ID(ip.GetNode())
	}
	return id + ".to." + cmp.Or(to, Wildcard)
}

// CreateOperation is how droplets that were asked for come along.
func CreateOperation(m *pb.Progress) *pb.Operation {
	title := fmt.Sprintf("Creating %s in %s", prose.Count(m.GetTotal(), "droplet"), ID(m.GetPool().GetName()))
	return dropletOperation(m, title, arrivals(m, m.GetTotal()), isServingEverywhere)
}

// DeleteOperation is how droplets leave that were named.
func DeleteOperation(m *pb.Progress) *pb.Operation {
	title := fmt.Sprintf("Deleting %s from %s", prose.Count(m.GetTotal(), "droplet"), ID(m.GetPool().GetName()))
	return dropletOperation(m, title, []*pb.OperationStage{
		{Name: "draining", Count: m.GetDraining(), Total: &m.Total},
		{Name: "removed", Count: m.GetRemoved(), Total: &m.Total},
		{Name: "deleted", Count: m.GetDeleted(), Total: &m.Total},
	}, func(*pb.Droplet) bool { return false })
}

// SizeOperation is how a pool comes to the size that it wants.
func SizeOperation(m *pb.Progress) *pb.Operation {
	title := fmt.Sprintf("Scaling %s to %s", ID(m.GetPool().GetName()), prose.Count(m.GetTotal(), "droplet"))
	return dropletOperation(m, title, append(arrivals(m, m.GetTotal()), leaving(m)...), isServingEverywhere)
}

// RebalanceOperation is how droplets of a pool are replaced by those of other variants. It has more than it wants meanwhile, since new
// ones serve before old ones go.
func RebalanceOperation(m *pb.Progress) *pb.Operation {
	title := fmt.Sprintf("Rebalancing %s with %s", ID(m.GetPool().GetName()), prose.Count(m.GetTotal(), "droplet"))
	return dropletOperation(m, title, append(arrivals(m, max(m.GetTotal(), m.GetRequested())), leaving(m)...), isServingEverywhere)
}

func arrivals(m *pb.Progress, total int32) []*pb.OperationStage {
	return []*pb.OperationStage{
		{Name: "requested", Count: m.GetRequested(), Total: &total},
		{Name: "active", Count: m.GetActive(), Total: &total},
		{Name: "healthy", Count: m.GetHealthy(), Total: &total},
		{Name: "serving", Count: m.GetServing(), Total: &total, Message: "on " + prose.Count(m.GetNodesLive(), "node")},
	}
}

func leaving(m *pb.Progress) []*pb.OperationStage {
	n := int32(0)
	for _, d := range m.GetDroplets() {
		if isLeaving(d) {
			n++
		}
	}
	if n == 0 {
		return nil
	}
	return []*pb.OperationStage{{Name: "leaving", Count: n}}
}

func dropletOperation(m *pb.Progress, title string, stages []*pb.OperationStage, isThere func(*pb.Droplet) bool) *pb.Operation {
	op := &pb.Operation{Target: m.GetPool().GetName(), Title: title, State: stateOf(m.GetDone()), Message: stagesText(stages), Stages: stages,
		Conditions: m.GetConditions(), Details: &pb.Operation_Progress{Progress: m}}
	op.Message += bootText(m.GetDroplets())
	deadline := m.GetPool().GetPolicy().GetDrainDeadline().AsDuration()
	if deadline == 0 {
		deadline = time.Duration(inventory.Policy{}.WithDefaults().DrainDeadline)
	}
	for _, d := range m.GetDroplets() {
		if !m.GetDone() && !isThere(d) {
			addItem(op, dropletItem(d, deadline))
		}
	}
	return op
}

// stagesText is where work stands, in one line: "requested 5/5, active 3/5".
func stagesText(stages []*pb.OperationStage) string {
	parts := make([]string, len(stages))
	for i, s := range stages {
		parts[i] = fmt.Sprintf("%s %d", s.GetName(), s.GetCount())
		if s.Total != nil {
			parts[i] += fmt.Sprintf("/%d", s.GetTotal())
		}
		if s.GetMessage() != "" {
			parts[i] += " " + s.GetMessage()
		}
	}
	return strings.Join(parts, ", ")
}

// OperationStopped is the error of an operation that does not go on until somebody acts. Each fix is a line.
func OperationStopped(subject, why string, fixes ...string) error {
	return &Error{Code: codes.FailedPrecondition, Reason: ReasonOperationStopped, Subject: subject, Message: why,
		Metadata: map[string]string{"fix": strings.Join(fixes, "\n")}}
}

// OperationStalled is the error of an operation that makes no progress for too long.
func OperationStalled(why string, fixes ...string) error {
	return &Error{Code: codes.DeadlineExceeded, Reason: ReasonOperationStalled, Message: why,
		Metadata: map[string]string{"fix": strings.Join(fixes, "\n")}}
}

func stateOf(isDone bool) pb.Operation_State {
	if isDone {
		return pb.Operation_STATE_SUCCEEDED
	}
	return pb.Operation_STATE_RUNNING
}

// AdoptionOperation is how an inventory that is rebuilt gets its droplets, of which so many are expected.
func AdoptionOperation(expected, adopted, serving int32, isDone bool) *pb.Operation {
	total := max(expected, adopted)
	return &pb.Operation{
		Title: "Rebuilding the inventory", State: stateOf(isDone), Stages: []*pb.OperationStage{
			{Name: "adopted", Count: adopted, Total: &total}, {Name: "serving", Count: serving, Total: &total}},
		Message: fmt.Sprintf("adopted %d of %s, %d serving", adopted, prose.Count(expected, "droplet"), serving),
	}
}

// FailoverOperation is a reserved IP's way to another node.
func FailoverOperation(m *pb.FailoverResponse) *pb.Operation {
	ip := m.GetReservedIp()
	op := &pb.Operation{Target: ip.GetName(), Title: "Moving " + ip.GetAddress(), State: stateOf(m.GetDone()),
		Details: &pb.Operation_Failover{Failover: m}}
	switch holder := ID(ip.GetNode()); {
	case ID(ip.GetRequestedNode()) == Wildcard && holder == "":
		op.Message = "asked away from -"
	case ID(ip.GetRequestedNode()) == Wildcard:
		op.Message = "asked away from " + holder
	case ip.GetRequestedNode() != "":
		op.Message = "asked to " + ID(ip.GetRequestedNode())
	case holder == "":
		op.Message = "no eligible node"
	case ip.GetVerifyTime() == nil:
		op.Message = "to " + holder + ", not yet confirmed by DigitalOcean"
	default:
		op.Message = "on " + holder + ", confirmed by DigitalOcean"
	}
	if ip.GetError() != "" {
		op.Conditions = []*pb.Condition{{Message: ip.GetError()}}
	}
	return op
}

// DrainOperation is a node's way out of service.
func DrainOperation(m *pb.DrainNodeResponse, now time.Time) *pb.Operation {
	node := ID(m.GetNode().GetName())
	op := &pb.Operation{Target: m.GetNode().GetName(), Title: "Draining " + node, State: stateOf(m.GetDone()), Conditions: m.GetConditions(),
		StartTime: m.GetNode().GetDrainTime(), Details: &pb.Operation_Drain{Drain: m}}
	var addresses, records []string
	for _, ip := range m.GetReservedIps() {
		addresses = append(addresses, ip.GetAddress())
	}
	for _, r := range m.GetDnsRecords() {
		records = append(records, DNSRecordText(r))
	}
	add := func(name string, left bool, message string) *pb.OperationItem {
		item := &pb.OperationItem{Name: name, State: pb.Operation_STATE_SUCCEEDED, Message: message}
		if left {
			item.State = pb.Operation_STATE_WAITING
		}
		op.Items = append(op.Items, item)
		return item
	}
	add("addresses", len(addresses) > 0, noneOr(addresses))
	add("DNS records", len(records) > 0, noneOr(records))
	parts := []string{prose.CountAs(len(addresses), "address", "addresses"), prose.CountAs(len(records), "DNS record", "DNS records")}
	if left := m.GetDnsExpireTime().AsTime().Sub(now); m.GetDnsExpireTime() != nil && left > 0 {
		add("DNS caches", true, "expiring").Deadline = m.GetDnsExpireTime()
		parts = append(parts, fmt.Sprintf("DNS forgotten in %ds", int(left.Seconds())))
	} else {
		add("DNS caches", len(records) > 0, "expired")
	}
	sessions := prose.Count(m.GetSessions(), "session")
	add("sessions", m.GetSessions() > 0, sessions)
	op.Message = strings.Join(append(parts, sessions), ", ")
	for _, ip := range m.GetReservedIps() {
		if ip.GetError() != "" {
			op.Items = append(op.Items, &pb.OperationItem{Name: ip.GetAddress(), State: pb.Operation_STATE_FAILED, Message: ip.GetError()})
		}
	}
	return op
}

// DNSRecordText is a record as zone files have it.
func DNSRecordText(r *pb.DnsRecord) string {
	kind := " A "
	if strings.Contains(r.GetAddress(), ":") {
		kind = " AAAA "
	}
	return r.GetFqdn() + kind + r.GetAddress()
}

func noneOr(list []string) string {
	if len(list) == 0 {
		return "none"
	}
	return strings.Join(list, ", ")
}

// Sentence joins names as a sentence does: "a, b and c".
func Sentence(names []string) string {
	if len(names) < 2 {
		return strings.Join(names, "")
	}
	last := len(names) - 1
	return strings.Join(names[:last], ", ") + " and " + names[last]
}
