package release

import (
	"context"
	"slices"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/container"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// Not every verdict comes with a log, and a rollback by request never does. The end of such a release's log is read while its droplets
// drain and stop. Nothing waits for that.

const (
	// maxLogSources is how many droplets of a release are read concurrently, so that an unreachable one does not cost the log.
	maxLogSources = 3
	// logRetryInterval applies while none of them has any output.
	logRetryInterval = 10 * time.Second
)

// logRead is the last attempt to read the end of a droplet's log.
type logRead struct {
	sent  time.Time
	lines []string
}

// saveLastLines stores Generation.LastLines of each release that needs them.
func (c *controller) saveLastLines(v control.View, out *control.Plan) {
	known := c.lastLines
	c.lastLines = map[string]*logRead{}
	for g := range v.State.Generations.Values() {
		if p := v.State.Pools.Get(g.Pool); p != nil && release.NeedsLastLines(v.State, p, g) {
			c.saveLastLinesOf(v, g, known, out)
		}
	}
}

func (c *controller) saveLastLinesOf(v control.View, g *inventory.Generation, known map[string]*logRead, out *control.Plan) {
	for _, d := range logSources(v.State, g) {
		read := known[d.Name]
		if read == nil {
			read = &logRead{}
		}
		c.lastLines[d.Name] = read

		if len(read.lines) > 0 {
			var group control.Group
			release.RecordLastLines(g, read.lines).AddTo(&group.Writes, c.keys)
			out.Groups = append(out.Groups, group)
			return
		}
		if v.Now.Sub(read.sent) >= logRetryInterval {
			read.sent = v.Now
			out.Calls = append(out.Calls, c.readLastLines(v.State, d, read))
		}
		out.Next = timing.Sooner(out.Next, read.sent.Add(logRetryInterval))
	}
}

// logSources returns the droplets whose log may stand for a generation. The oldest have run for longest.
func logSources(st *inventory.State, g *inventory.Generation) []*inventory.Droplet {
	droplets := slices.DeleteFunc(slices.Clone(st.PoolDroplets(g.Pool)), func(d *inventory.Droplet) bool {
		return release.GenerationOf(d) != g.Number || !d.PrivateIPv4.IsValid() || container.SharesAddress(st, d)
	})
	return droplets[:min(len(droplets), maxLogSources)]
}

func (c *controller) readLastLines(st *inventory.State, d *inventory.Droplet, read *logRead) control.Call {
	return control.NewCall("read last lines", func(time.Time) {},
		func(ctx context.Context) ([]string, error) { return LogReader(c.units)(ctx, st, d), nil },
		func(a control.Answer[[]string]) { read.lines = a.Value })
}
