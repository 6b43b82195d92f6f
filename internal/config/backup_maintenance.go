package config

import (
	"fmt"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/lists"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// maintenanceKey is where a backup lists the pools in manual maintenance. Versions that would ignore it reject the key.
const maintenanceKey = "manual_maintenance"

type savedMaintenance struct {
	Pool      string `json:"pool"`
	Caller    string `json:"caller"`
	Time      string `json:"time"` // RFC 3339
	StopsWork bool   `json:"stops_work"`
}

// toProto leaves out an invalid time, which the server then rejects.
func (m savedMaintenance) toProto() *pb.ManualMaintenance {
	start, _ := time.Parse(time.RFC3339, m.Time)
	return &pb.ManualMaintenance{Caller: m.Caller, StartTime: api.Timestamp(start), StopsWork: m.StopsWork}
}

// takeMaintenance decodes maintenanceKey, and removes it from a document.
func takeMaintenance(p *problems, body *yaml.Node) []savedMaintenance {
	if saved := takeKey[[]savedMaintenance](p, body, maintenanceKey); saved != nil {
		return *saved
	}
	return nil
}

// addMaintenance does nothing if m is nil.
func (o *Objects) addMaintenance(pool string, m *pb.ManualMaintenance) {
	if m == nil {
		return
	}
	if o.Maintenance == nil {
		o.Maintenance = map[string]*pb.ManualMaintenance{}
	}
	o.Maintenance[pool] = m
}

// formatMaintenance returns maintenanceKey with its list, or nothing if that is empty.
func (o *Objects) formatMaintenance() []byte {
	if len(o.Maintenance) == 0 {
		return nil
	}
	data := []byte(maintenanceKey + ":\n")
	for pool, m := range lists.ByKey(o.Maintenance) {
		start := m.GetStartTime().AsTime().Format(time.RFC3339Nano)
		data = fmt.Appendf(data, "  - {pool: %q, caller: %q, time: %q", api.ID(pool), m.GetCaller(), start)
		if m.GetStopsWork() {
			data = append(data, ", stops_work: true"...)
		}
		data = append(data, "}\n"...)
	}
	return data
}
