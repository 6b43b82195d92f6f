package stats

import "github.com/doproxy/doproxy/internal/model/verdict"

// HungRequest is a request whose client gave up. HAProxy counts no failure for it.
type HungRequest struct {
	Pool string
	// Server is empty if it was still in the queue.
	Server string
	// Split is the pool whose split routed it, if that is logged.
	Split string
	// Path is as in the log.
	Path string
	// MayBeLongPoll means that it counts only as abandoned, and not as a failure.
	MayBeLongPoll bool
}

// AddHung counts a request as the timeout that it would have become: a 504 of the pool, and a failed try of its server.
func (c *Counters) AddHung(r HungRequest) {
	key := r.Pool + "/" + r.Server
	if r.MayBeLongPoll {
		if server, ok := c.servers[key]; ok && server.unfinished() > server.abandoned {
			server.abandoned++
			c.servers[key] = server
		}
		return
	}

	if pool, ok := c.pools[r.Pool]; ok {
		pool.ServerErrors++
		c.pools[r.Pool] = pool
	}

	if server, ok := c.servers[key]; ok && server.unfinished() > 0 {
		c.servers[key] = server.withFailedTry()
		c.apps[r.Pool] = c.apps[r.Pool].withFailedTry()
		c.AddFailingPaths(serverPaths{key: verdict.CountPath(nil, r.Path)})
	}
}

func (t total) withFailedTry() total {
	t.ResponseErrors++
	t.failedTries++
	return t
}

// AddHung is that of Counters for the requests of a split that is limited to routes.
func (l *ResponseLogs) AddHung(r HungRequest) {
	side := splitSide{r.Split, r.Pool}
	switch sum := l.splits[side]; {
	case sum.Unfinished <= sum.Abandoned:
	case r.MayBeLongPoll:
		sum.Abandoned++
		l.splits[side] = sum
	default:
		sum.Unfinished--
		sum.ResponseErrors++
		sum.FailingPaths = verdict.CountPath(sum.FailingPaths, r.Path)
		l.splits[side] = sum
	}
}
