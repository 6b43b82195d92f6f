package config

import (
	"fmt"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/lists"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// locksKey is where a backup lists the locked pools. Versions that would ignore it reject the key.
const locksKey = "locks"

type savedLock struct {
	Pool   string `json:"pool"`
	Caller string `json:"caller"`
	Time   string `json:"time"` // RFC 3339
	Reason string `json:"reason"`
}

// toProto leaves out an invalid time, which the server then rejects.
func (l savedLock) toProto() *pb.PoolLock {
	start, _ := time.Parse(time.RFC3339, l.Time)
	return &pb.PoolLock{Caller: l.Caller, StartTime: api.Timestamp(start), Reason: l.Reason}
}

// takeLocks decodes locksKey, and removes it from a document.
func takeLocks(p *problems, body *yaml.Node) []savedLock {
	if saved := takeKey[[]savedLock](p, body, locksKey); saved != nil {
		return *saved
	}
	return nil
}

// addLock does nothing if l is nil.
func (o *Objects) addLock(pool string, l *pb.PoolLock) {
	if l == nil {
		return
	}
	if o.Locks == nil {
		o.Locks = map[string]*pb.PoolLock{}
	}
	o.Locks[pool] = l
}

// formatLocks returns locksKey with its list, or nothing if that is empty.
func (o *Objects) formatLocks() []byte {
	if len(o.Locks) == 0 {
		return nil
	}
	data := []byte(locksKey + ":\n")
	for pool, l := range lists.ByKey(o.Locks) {
		start := l.GetStartTime().AsTime().Format(time.RFC3339Nano)
		data = fmt.Appendf(data, "  - {pool: %q, caller: %q, time: %q, reason: %q}\n", api.ID(pool), l.GetCaller(), start, l.GetReason())
	}
	return data
}
