package verdict

import "github.com/doproxy/doproxy/internal/model/accesslog"

// A release can hang at one endpoint while its others succeed. Clients also leave a long poll, but they did so before the release too.

// endpointOutcomes is how many requests to an endpoint are remembered. One of that many may have been abandoned at a reliable one.
const endpointOutcomes = 50

// findHungEndpoints returns the late requests of pools in a rollout or a shift, if their endpoint was reliable before, and their server
// has fewer successes than late requests there. Old and new servers count alike. In other pools, it learns which endpoints are reliable.
func (h *ResponseHistory) findHungEndpoints(entries []accesslog.Entry, p Period) map[*accesslog.Entry]bool {
	type place struct{ pool, server, endpoint string }
	suspects := map[place][]*accesslog.Entry{}
	successes := map[place]int{}
	for i := range entries {
		e := &entries[i]
		isLate := h.latenessOf(e, p) == late
		if !isLate && !isSuccess(e) {
			continue
		}
		switch at := (place{e.Pool, e.Server, endpointOf(e)}); {
		case len(p.Baselines[e.Pool]) == 0:
			h.addOutcome(e.Pool, at.endpoint, isLate)
		case isLate:
			suspects[at] = append(suspects[at], e)
		default:
			successes[at]++
		}
	}

	hung := map[*accesslog.Entry]bool{}
	for at, requests := range suspects {
		if successes[at] >= len(requests) || !h.wasReliable(p.Baselines[at.pool], at.endpoint) {
			continue
		}
		for _, e := range requests {
			hung[e] = true
		}
	}
	return hung
}

// endpoint returns nil if a pool has never responded there.
func (h *ResponseHistory) endpoint(pool, endpoint string) *responseTimes {
	if known := h.pools[pool]; known != nil {
		return known.endpoints[endpoint]
	}
	return nil
}

func (h *ResponseHistory) addOutcome(pool, endpoint string, isLate bool) {
	if t := h.endpoint(pool, endpoint); t != nil {
		t.wereLate = append(t.wereLate[max(0, len(t.wereLate)+1-endpointOutcomes):], isLate)
	}
}

// wasReliable reports whether some pools have responded at an endpoint, and hardly any client gave up waiting for it.
func (h *ResponseHistory) wasReliable(pools []string, endpoint string) bool {
	var all Counts
	for _, pool := range pools {
		t := h.endpoint(pool, endpoint)
		if t == nil {
			continue
		}
		for _, wasLate := range t.wereLate {
			all.Requests++
			if wasLate {
				all.Failures++
			}
		}
	}
	return all.Requests > 0 && all.Failures*endpointOutcomes <= all.Requests
}
