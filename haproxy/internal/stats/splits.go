package stats

import (
	"maps"
	"net/http"
	"strings"

	"github.com/doproxy/doproxy/haproxy/internal/config"
	"github.com/doproxy/doproxy/internal/model/accesslog"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// splitSide is one pool of an owner's split.
type splitSide struct{ owner, pool string }

// countSplit counts a logged request that a split sent to a pool. HAProxy has no counters by route, or of denials by pool.
func (l *ResponseLogs) countSplit(line string) {
	if !strings.Contains(line, " split=") {
		return
	}
	e, _ := accesslog.Parse(line)
	if e.Split == "" {
		return
	}
	if e.IsFromFrontend {
		if e.CheckedBy != "" && (e.Status == http.StatusUnauthorized || e.Status == http.StatusForbidden) {
			l.denied[strings.Clone(e.CheckedBy)]++
		}
		return
	}
	side := splitSide{strings.Clone(e.Split), strings.Clone(e.Pool)} // e shares memory with the whole log
	sum := l.splits[side]
	if sum.Requests++; sum.ResponseTimes == nil {
		sum.ResponseTimes = inventory.ResponseTimes{}
	}
	cause := strings.ToUpper(e.Termination) // configuration manual, 8.5
	if e.WasAbortedByServer() && e.HasWholeResponse() {
		cause = ""
	}
	switch {
	case cause == "SC":
		sum.ConnectErrors++
	case cause == "PH" || strings.HasPrefix(cause, "S"):
		sum.ResponseErrors++
	case strings.HasPrefix(cause, "C") && e.Latency < 0:
		sum.Unfinished++
	case e.Status >= http.StatusInternalServerError:
		sum.ServerErrors++
	case e.Status >= http.StatusBadRequest:
		sum.Neutral++
	}
	if e.Latency >= 0 && e.Status < http.StatusInternalServerError {
		sum.ResponseTimes.Add(e.Latency)
	}
	if verdict.HasFailed(&e) {
		sum.FailingPaths = verdict.CountPath(sum.FailingPaths, e.Path)
	}
	l.splits[side] = sum
}

// AddSplits sets Denied in the samples of the analyzed pools, and Split in those whose split is limited to routes.
func (l *ResponseLogs) AddSplits(pools map[string]inventory.PoolSample, cfg *config.Config) {
	for _, owner := range cfg.Canaries {
		sample, isCounted := pools[owner]
		if !isCounted {
			continue
		}
		sample.Denied = l.denied[owner]
		pools[owner] = sample
		if b := config.FindBackend(cfg, owner); b == nil || !b.Options.HasRouteSplit() {
			continue
		}
		sample.Split = map[string]inventory.GenerationSample{owner: {}} // an empty map would not be stored
		for side, sum := range l.splits {
			if side.owner == owner {
				sum.ResponseTimes = maps.Clone(sum.ResponseTimes)
				sum.FailingPaths = maps.Clone(sum.FailingPaths)
				sample.Split[side.pool] = sum
			}
		}
		pools[owner] = sample
	}
}
