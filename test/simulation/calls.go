package simulation

import (
	"hash/crc32"
	"io"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/doproxy/doproxy/test/agenttest"
)

// maxRepeats is how often doproxy may ask within a minute for a droplet that is gone for longer than that.
const maxRepeats = 12

// repeats counts calls about one droplet since some time.
type repeats struct {
	since time.Time
	count int
}

// onCall gets each call of an agent to DigitalOcean.
func (w *world) onCall(c *agenttest.Cluster, n *agenttest.Node, r *http.Request) {
	if w.options.LogCalls {
		w.t.Logf("%9s  %s: %s %s", c.Elapsed(), n.Name, r.Method, r.URL.RequestURI())
	}
	w.checkCaller(c, n, r)
	for _, f := range w.features {
		if f.onCall != nil {
			f.onCall(n, r)
		}
	}
	if id, err := strconv.Atoi(path.Base(r.URL.Path)); err == nil && path.Dir(r.URL.Path) == "/v2/droplets" {
		w.checkRepeats(n, id)
		if r.Method == http.MethodDelete {
			w.checkDelete(c, n, id)
		}
	}
	if r.Method == http.MethodPost && r.URL.Path == "/v2/droplets" {
		time.Sleep(w.createTime)
	}
	time.Sleep(latencyOf(r))
}

// callIdentity matches the parts of a call that are the same in every run: unlike tags, they contain nothing random.
var callIdentity = regexp.MustCompile(`^\w+ /v2/\w+(/[\d.]+)?|"(names?|resource_id)":\[?"[\w-]+`)

// latencyOf gives each call its own short latency. Concurrent calls then arrive in the same order in every run, which decides which one
// gets a fault or the next droplet ID.
func latencyOf(r *http.Request) time.Duration {
	text := []byte(r.Method + " " + r.URL.Path + " ")
	if r.GetBody != nil {
		if body, err := r.GetBody(); err == nil {
			data, _ := io.ReadAll(io.LimitReader(body, 100)) // it is in memory
			text = append(text, data...)
		}
	}
	return time.Duration(crc32.ChecksumIEEE(slices.Concat(callIdentity.FindAll(text, -1)...))) % (50 * time.Microsecond)
}

// checkRepeats: the account's calls are not spent on a droplet that is gone.
func (w *world) checkRepeats(n *agenttest.Node, id int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	if last, isKnown := w.existed[id]; !isKnown || now.Sub(last) < time.Minute {
		return
	}
	of := w.repeats[id]
	if now.Sub(of.since) >= time.Minute {
		of = repeats{since: now}
	}
	of.count++
	w.repeats[id] = of
	if of.count == maxRepeats+1 {
		w.failf("%s calls for droplet %d more than %d times in a minute, and it is gone", n.Name, id, maxRepeats)
	}
}
