package clusterservice

import (
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/prose"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Limits of a status that is too large for clients.
const (
	maxStatus      = 3 << 20
	maxStatusItems = 200 // per list, except pools and nodes
	maxStatusText  = 500 // bytes
)

// truncateStatus shrinks a status to fit gRPC's size limit, and names the omissions. The List methods return everything.
func truncateStatus(m *pb.GetStatusResponse) {
	if proto.Size(m) <= maxStatus {
		return
	}
	for _, p := range m.Pools {
		p.Template, p.Backend = nil, nil
	}
	m.Omitted = []string{"pools.template", "pools.backend"}
	if proto.Size(m) <= maxStatus {
		return
	}
	for _, n := range m.Nodes { // each has all pools that serve in more than one region
		n.Regions = nil
	}
	m.Omitted = append(m.Omitted, "nodes.regions")
	if proto.Size(m) <= maxStatus {
		return
	}
	m.Omitted = append(m.Omitted, "long texts", "list items after the first 200", "details of problems")
	m.Conditions = m.Conditions[:min(len(m.Conditions), maxStatusItems)]
	if h := m.Health; h != nil {
		n := min(len(h.Problems), maxStatusItems)
		silences := slices.DeleteFunc(h.Problems[n:], func(c *pb.Condition) bool { return c.GetType() != string(condition.Silenced) })
		h.Problems = slices.Concat(h.Problems[:n], silences) // no other method lists them
		truncateDiagnosis(h.GetDiagnosis())
	}
	m.Unreadable = m.Unreadable[:min(len(m.Unreadable), maxStatusItems)]
	m.Events = m.Events[max(0, len(m.Events)-maxStatusItems):]
	for _, n := range m.Nodes {
		n.Conditions = n.Conditions[:min(len(n.Conditions), maxStatusItems/10)]
	}
	truncateStrings(m.ProtoReflect())
}

// truncateDiagnosis keeps the worst problems, and the details of only the first few.
func truncateDiagnosis(d *pb.Diagnosis) {
	const few = maxStatusItems / 10
	d.Problems = d.Problems[:min(len(d.Problems), maxStatusItems)]
	for i, p := range d.Problems {
		p.Related = p.Related[:min(len(p.Related), few)]
		if i >= few {
			p.Related = nil
			p.Log = nil
		}
	}
}

// truncateStrings shortens every text in a message, except in maps.
func truncateStrings(m protoreflect.Message) {
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.IsMap():
		case f.IsList() && f.Message() != nil:
			for i := range v.List().Len() {
				truncateStrings(v.List().Get(i).Message())
			}
		case f.IsList():
		case f.Message() != nil:
			truncateStrings(v.Message())
		case f.Kind() == protoreflect.StringKind && len(v.String()) > maxStatusText:
			m.Set(f, protoreflect.ValueOfString(prose.Truncate(v.String(), maxStatusText)))
		}
		return true
	})
}
