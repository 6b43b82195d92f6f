package verdict

import (
	"regexp"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/accesslog"
)

// HAProxy ends a request when its client leaves, so an application that hangs produces no 504 if clients are less patient than the
// pool's timeout. HAProxy cannot tell such a request from a long poll. Only a comparison with earlier responses can.

const (
	// minAbandonedWait is how long a client must have waited before its leaving says anything about the application.
	minAbandonedWait = 3 * time.Second
	// manyStrangers is how many different endpoints without an earlier response cannot all be long polls, if they are late within
	// strangersSpan. They are the pages of a site that has more than the history holds.
	manyStrangers = 3
	strangersSpan = 2 * time.Minute
	// A pool that has hung within hangSpan still does while it has fewer than hangingRatio successes for each late request. Otherwise an
	// outage beside some static files would come and go.
	hangSpan     = 30 * time.Second
	hangingRatio = 3
)

// pollWords are in the URLs of most long polls, such as those of Socket.IO, SockJS, Odoo, Discourse, Matrix, Zulip and Consul. A poll
// responds immediately while messages are waiting, so its earlier responses can all have been quick.
var pollWords = regexp.MustCompile(`(?i)poll|socket|sockjs|comet|\b(events?|stream|subscribe|sync|timeout|updates|wait|watch)\b`)

// Period is what FindHung needs to know of the time that some log entries cover.
type Period struct {
	// Successes returns how many requests a server of a pool has responded to, or with an empty name all of them. The log has only a
	// sample of those.
	Successes func(pool, server string) int64
	// Peers returns the pools that a split lets serve the same requests as a pool. A new target has no responses of its own.
	Peers func(pool string) []string
	// MayBeSlow reports whether the operator has allowed a request more time than the pool's others.
	MayBeSlow func(*accesslog.Entry) bool
	// Baselines has an entry for each pool in a rollout or a shift: the pools that served its requests before.
	Baselines map[string][]string
}

// lateness is how the wait of an abandoned request compares with earlier responses.
type lateness int

const (
	usual        lateness = iota // or nothing is known
	latePoll                     // for its pool, but it looks like a long poll
	lateStranger                 // for its pool, and its endpoint has never responded
	late                         // for its pool and for its endpoint
)

type stranger struct {
	endpoint string
	at       time.Time
}

// FindHung returns the abandoned requests that are failures, and remembers what later periods need. Such a request was sent in full, and
// had no response headers after minAbandonedWait and after longer than nine in ten of the earlier responses took, both of its pool and of
// its endpoint. Its server has had more such requests in the period than successful ones, or findHungEndpoints returns it.
//
// A request that may be a long poll counts only while others of its pool hang. A pool whose requests were always abandoned stays Unknown.
func (h *ResponseHistory) FindHung(entries []accesslog.Entry, p Period) (hung []accesslog.Entry) {
	type server struct{ pool, name string }
	var suspects []*accesslog.Entry
	counts := map[server]int64{}
	isCertain := map[string]bool{}
	for i := range entries {
		e := &entries[i]
		kind := h.latenessOf(e, p)
		if kind == usual {
			continue
		}
		if kind == lateStranger {
			h.of(e.Pool).addStranger(e)
		}

		suspects = append(suspects, e)
		counts[server{e.Pool, e.Server}]++
		isOneOfMany := kind == lateStranger && h.of(e.Pool).hasManyStrangers(e.Time)
		if kind == late || isOneOfMany {
			isCertain[e.Pool] = true
		}
	}

	isEndpointHung := h.findHungEndpoints(entries, p)
	var ofEndpoints []accesslog.Entry
	for _, e := range suspects {
		fewSucceed := p.Successes(e.Pool, e.Server) < h.of(e.Pool).toleratedRatio(e.Time)*counts[server{e.Pool, e.Server}]
		switch {
		case isCertain[e.Pool] && fewSucceed:
			hung = append(hung, *e)
		case isEndpointHung[e]:
			ofEndpoints = append(ofEndpoints, *e)
		}
	}
	for i := range hung {
		h.of(hung[i].Pool).hungAt = hung[i].Time
	}
	return append(hung, ofEndpoints...)
}

func (h *ResponseHistory) latenessOf(e *accesslog.Entry, p Period) lateness {
	if !e.WasAbandoned() || e.Duration < minAbandonedWait {
		return usual
	}

	kind := h.compare(e, slices.Concat([]string{e.Pool}, p.Peers(e.Pool)))
	if kind != usual && (pollWords.MatchString(e.Path) || p.MayBeSlow(e)) {
		return latePoll
	}
	return kind
}

// compare goes by the first of the pools that has responded at the request's endpoint.
func (h *ResponseHistory) compare(e *accesslog.Entry, pools []string) lateness {
	result, endpoint := usual, endpointOf(e)
	for _, pool := range pools {
		known := h.pools[pool]
		switch {
		case known == nil, len(known.all.latest) == 0:
		case !known.all.areMostlyBelow(e.Duration):
			return usual
		case known.endpoints[endpoint] == nil:
			result = lateStranger
		case known.endpoints[endpoint].areMostlyBelow(e.Duration):
			return late
		default:
			return usual
		}
	}
	return result
}

func (p *poolHistory) addStranger(e *accesslog.Entry) {
	endpoint := endpointOf(e)
	others := slices.DeleteFunc(p.strangers, func(s stranger) bool { return s.endpoint == endpoint })
	p.strangers = slices.Concat(others[max(0, len(others)+1-manyStrangers):], []stranger{{endpoint, e.Time}})
}

func (p *poolHistory) hasManyStrangers(now time.Time) bool {
	return len(p.strangers) == manyStrangers && now.Sub(p.strangers[0].at) < strangersSpan
}

// toleratedRatio is the number of successes for each late request from which a server is not hanging.
func (p *poolHistory) toleratedRatio(now time.Time) int64 {
	if !p.hungAt.IsZero() && now.Sub(p.hungAt) < hangSpan {
		return hangingRatio
	}
	return 1
}
