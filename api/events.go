package api

import (
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/secret"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// EventToProto is an event, without secrets that an earlier version has recorded.
func EventToProto(e inventory.Event) *pb.Event {
	return &pb.Event{
		Id:         e.ID,
		Time:       Timestamp(e.Time),
		Type:       string(e.Type),
		Pool:       PoolName(e.Pool),
		Droplet:    DropletName(e.Pool, e.Droplet),
		Node:       NodeName(e.Node),
		Message:    secret.Hide(e.Message),
		Fix:        secret.Hide(e.Fix),
		Parameters: secret.HideAll(e.Parameters),
	}
}

// MaxEventPage is the largest page of ListEvents. Each page lists the store's events again, so whoever reads all should ask for this size.
const MaxEventPage = 10_000

// EventsToProto are events in the same order.
func EventsToProto(events []inventory.Event) []*pb.Event {
	return lists.Map(events, EventToProto)
}

// ConditionToProto is a condition, without secrets that are in its texts.
func ConditionToProto(c inventory.Condition) *pb.Condition {
	return &pb.Condition{
		Key:          c.Key,
		Type:         string(c.Type),
		Pool:         PoolName(c.Pool),
		Droplet:      DropletName(c.Pool, c.Droplet),
		Node:         NodeName(c.Node),
		Message:      secret.Hide(c.Message),
		Detail:       secret.Hide(c.Detail),
		Fix:          secret.Hide(c.Fix),
		Parameters:   secret.HideAll(c.Parameters),
		StartTime:    Timestamp(c.Since),
		Severity:     pb.Severity(condition.CappedSeverity(c)),
		HeldDroplets: DropletNames(c.Pool, c.Names),
	}
}

// ConditionsToProto are conditions in the same order.
func ConditionsToProto(conditions []inventory.Condition) []*pb.Condition {
	return lists.Map(conditions, ConditionToProto)
}

// ConditionText writes a condition where there is room for one text only.
func ConditionText(c *pb.Condition) string {
	if c.GetFix() == "" {
		return c.GetMessage()
	}
	return c.GetMessage() + "; " + c.GetFix()
}

// DifferenceToProto is a difference that node found, if a node did.
func DifferenceToProto(d inventory.Difference, node string) *pb.Difference {
	if d.Node != "" {
		node = d.Node
	}
	return &pb.Difference{Type: string(d.Kind), Subject: d.Subject, Node: NodeName(node), Message: d.Message}
}
