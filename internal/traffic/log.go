package traffic

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/accesslog"
)

// LogRequest selects entries of the access log.
type LogRequest struct {
	Filter  accesslog.Filter            `json:"filter"`
	Cursors map[string]accesslog.Cursor `json:"cursors,omitempty"` // by node
	Limit   uint16                      `json:"limit"`
	Follow  bool                        `json:"follow,omitempty"`
}

// Log is one node's part of the access log.
type Log struct {
	Entries   []accesslog.Entry `json:"entries,omitempty"`
	Cursor    accesslog.Cursor  `json:"cursor,omitempty"`
	HasGap    bool              `json:"gap,omitempty"`
	IsSampled bool              `json:"sampled,omitempty"`
}

// Log reads the newest matching entries from HAProxy. The agent keeps no copy.
func (c *Collector) Log(ctx context.Context, r LogRequest) (Log, error) {
	var pools []string
	for name := range c.o.State().Pools.All() {
		if isSelected(r.Filter.Pools, name) {
			pools = append(pools, name)
		}
	}
	logs, err := c.o.HAProxy.ReadLogs(ctx)
	if err != nil {
		return Log{}, err
	}
	isSampled, err := c.sampler.selectPools(ctx, pools, r.Follow)
	if err != nil {
		return Log{}, err
	}
	entries, cursor, hasGap := r.Cursors[c.o.Node].Read(logs)
	if len(entries) > 0 && entries[len(entries)-1].Time.IsZero() {
		return Log{}, errors.New("the HAProxy template has a custom log format: use `option httplog`")
	}
	if r.Filter.Host != "" && lacksHosts(logs) {
		return Log{}, errors.New("the HAProxy template does not log hosts: see `doproxy help docs/haproxy-template.md#response-times`")
	}
	entries = slices.DeleteFunc(entries, func(e accesslog.Entry) bool { return e.Time.IsZero() || !r.Filter.Matches(&e) })
	excess := max(0, len(entries)-int(r.Limit))
	return Log{Entries: entries[excess:], Cursor: cursor, HasGap: hasGap || excess > 0, IsSampled: isSampled}, nil
}

// lacksHosts reports whether HTTP requests were logged, but none with a host field.
func lacksHosts(logs map[int]string) bool {
	hasRequests := false
	for _, log := range logs {
		if strings.Contains(log, " host=") {
			return false
		}
		hasRequests = hasRequests || strings.Contains(log, " HTTP/")
	}
	return hasRequests
}
