package stats

import "github.com/doproxy/doproxy/internal/model/verdict"

// HungRequest is a request whose client gave up, and that is known to be the application's failure. HAProxy counts none for it.
type HungRequest struct {
	Pool string
	// Server is empty if it was still in the queue.
	Server string
	// Split is the pool whose split routed it, if that is logged.
	Split string
	// Path is as in the log.
	Path string
}

// AddHung counts a request as the timeout that it would have become: a 504 of the pool, and a failed try of its server.
func (c *Counters) AddHung(r HungRequest) {
	if pool, ok := c.pools[r.Pool]; ok {
		pool.ServerErrors++
		c.pools[r.Pool] = pool
	}

	key := r.Pool + "/" + r.Server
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
	if sum := l.splits[side]; sum.Unfinished > 0 {
		sum.Unfinished--
		sum.ResponseErrors++
		sum.FailingPaths = verdict.CountPath(sum.FailingPaths, r.Path)
		l.splits[side] = sum
	}
}
