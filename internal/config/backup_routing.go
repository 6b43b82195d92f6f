package config

import (
	"encoding/json"
	"fmt"

	"go.yaml.in/yaml/v4"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/lists"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// routingKey is where a backup lists the pools with shifted weights or a redirect that waits. Versions that would ignore it reject the key.
const routingKey = "routing_state"

type savedRouting struct {
	Pool            string           `json:"pool"`
	DeclaredWeights map[string]int32 `json:"declared_weights,omitempty"`
	PreviousWeights map[string]int32 `json:"previous_weights,omitempty"`
	Rename          *savedRename     `json:"rename,omitempty"`
}

type savedRename struct {
	From       string   `json:"from"`
	To         string   `json:"to"`
	Held       []string `json:"held"`
	IsSwap     bool     `json:"swap,omitempty"`
	IsRejected bool     `json:"rejected,omitempty"`
}

func (s savedRouting) toProto() *pb.RoutingBackup {
	m := &pb.RoutingBackup{DeclaredWeights: s.DeclaredWeights, PreviousWeights: s.PreviousWeights}
	if r := s.Rename; r != nil {
		m.Rename = &pb.RenameBackup{OldHost: r.From, NewHost: r.To, HeldHosts: r.Held, Swap: r.IsSwap, Rejected: r.IsRejected}
	}
	return m
}

func routingFromProto(pool string, m *pb.RoutingBackup) savedRouting {
	s := savedRouting{Pool: pool, DeclaredWeights: m.GetDeclaredWeights(), PreviousWeights: m.GetPreviousWeights()}
	if r := m.GetRename(); r != nil {
		s.Rename = &savedRename{
			From: r.GetOldHost(), To: r.GetNewHost(), Held: r.GetHeldHosts(), IsSwap: r.GetSwap(), IsRejected: r.GetRejected(),
		}
	}
	return s
}

// takeRouting decodes routingKey, and removes it from a document.
func takeRouting(p *problems, body *yaml.Node) []savedRouting {
	if saved := takeKey[[]savedRouting](p, body, routingKey); saved != nil {
		return *saved
	}
	return nil
}

// addRouting does nothing if m is nil.
func (o *Objects) addRouting(pool string, m *pb.RoutingBackup) {
	if m == nil {
		return
	}
	if o.Routing == nil {
		o.Routing = map[string]*pb.RoutingBackup{}
	}
	o.Routing[pool] = m
}

// formatRouting returns routingKey with its list, or nothing if that is empty.
func (o *Objects) formatRouting() []byte {
	if len(o.Routing) == 0 {
		return nil
	}
	data := []byte(routingKey + ":\n")
	for pool, m := range lists.ByKey(o.Routing) {
		item, _ := json.Marshal(routingFromProto(api.ID(pool), m)) // it always marshals, and is also YAML
		data = fmt.Appendf(data, "  - %s\n", item)
	}
	return data
}
