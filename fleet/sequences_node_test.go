package fleet

import (
	"maps"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// checkHealth runs the node's health checks.
func (s *site) checkHealth() {
	for _, in := range s.instances {
		switch {
		case in.started.IsZero(), s.crashes(in.Pool, in.container), s.isFlapping(in):
			in.upSince = time.Time{}
		case !in.isUp():
			in.upSince = s.now
			if s.now.Equal(s.flapsUntil) {
				in.recoveries++
			}
		}
		if in.Pool == "web" && in.isUp() && !s.passed[in.release] {
			s.newestPassed = in.container
			s.passed[in.release] = true
		}
	}
}

func (s *site) isFlapping(in *instance) bool {
	if in.Pool != "web" || !s.now.Before(s.flapsUntil) {
		return false
	}
	return s.record(in).Generation == s.rollout("web").Generation
}

// imageFailures returns the percentage of requests that an image fails while the database works.
func (s *site) imageFailures(c *inventory.Container) int64 {
	switch {
	case behaves(c, imageFailsRequests), behaves(c, imageCrashesInWeb), slices.Contains(s.brokenImages, c.Image):
		return 100
	case behaves(c, imageFailsHalf):
		return 50
	}
	return 0
}

// failures returns the percentage of requests that a droplet fails.
func (s *site) failures(in *instance) int64 {
	switch {
	case in.Pool != "web":
		return 0
	case s.isDatabaseDown, in.hasBrokenBuild:
		return 100
	}
	return s.imageFailures(in.container)
}

// isWorking reports whether a droplet passes its health check, and does not fail most of its requests.
func (s *site) isWorking(in *instance) bool { return in.isUp() && s.failures(in) <= 50 }

// respond sends n requests to a droplet, and returns how many fail.
func (s *site) respond(in *instance, n int64) int64 {
	before := in.requests
	in.requests += n
	return in.requests*s.failures(in)/100 - before*s.failures(in)/100
}

// fadingRequests returns how many requests a droplet of a quiet site gets. They suffice only while an analysis could still be skipped.
func (s *site) fadingRequests() int64 {
	r := s.rollout("web")
	if release.AwaitsCanary(r) && (r.Analysis == nil || r.Analysis.Time.Sub(r.Analysis.Since) < release.MixedReportTime) {
		return 44
	}
	return 2
}

// serveClients sends requests to each web droplet in service, and stores the node's samples.
func (s *site) serveClients() (rate inventory.ErrorRate) {
	each := int64(200)
	if s.isQuiet {
		each = s.fadingRequests()
	}
	totals := map[int64]inventory.GenerationSample{}
	if last := s.st.Samples.Get("lb"); last != nil {
		maps.Copy(totals, last.Pools["web"].Generations)
	}

	for _, in := range s.serving("web") {
		generation := s.record(in).Generation
		if s.record(in).IsOnTrial {
			generation = release.TrialGeneration
		}
		failed := s.respond(in, each)
		in.failingFor = extendWhile(!s.isWorking(in), in.failingFor)
		totals[generation] = s.addResponses(totals[generation], in, each, failed)
		rate.Requests += float64(each) / siteTick.Seconds()
		rate.AppErrors += float64(failed) / siteTick.Seconds()
		rate.LatestRequests += each
		rate.LatestFailures += failed
	}

	if isCompared := release.IsWatched(s.st, s.pool("web")) || release.AwaitsCanary(s.rollout("web")); !isCompared {
		totals = nil
	}
	s.st = new(*s.st)
	s.st.Samples.Set("lb", &inventory.Samples{Node: "lb", Pools: map[string]inventory.PoolSample{"web": {Time: s.now, Generations: totals}}})
	return rate
}

// addResponses counts a droplet's responses. Failed ones are ten times as fast as good ones.
func (s *site) addResponses(total inventory.GenerationSample, in *instance, requests, failed int64) inventory.GenerationSample {
	took := 20 * time.Millisecond
	if behaves(in.container, imageIsSlow) {
		took = 200 * time.Millisecond
	}
	times := inventory.ResponseTimes{}
	times.Merge(total.ResponseTimes)
	if failed < requests {
		times.AddMany(took, requests-failed)
	}
	if failed > 0 && s.timesFailures {
		times.AddMany(took/10, failed)
	}

	total.Requests += requests
	total.ServerErrors += failed
	total.ResponseTimes = times
	return total
}

// report stores the node's report, which wakes the leader if it has changed.
func (s *site) report(rate inventory.ErrorRate) {
	node := &inventory.Node{
		Name: "lb", HAProxy: "running", Features: inventory.KnownFeatures(), Applied: s.st.Revision, Seen: s.st.Revision,
		Servers: map[string]inventory.ServerState{}, PoolErrors: map[string]inventory.ErrorRate{"web": rate},
	}
	for _, in := range s.instances {
		if s.record(in).Phase != inventory.Deleting {
			node.Servers[in.Name] = s.serverState(in)
		}
		if in.failingFor >= verdict.Gross.Span {
			node.FailingDroplets = append(node.FailingDroplets, in.Name)
		}
	}

	if last := s.st.Nodes.Get("lb"); last != nil && isSameReport(last, node) {
		return
	}
	s.st = new(*s.st)
	s.st.Nodes.Set("lb", node)
	s.isWoken = true
}

func isSameReport(a, b *inventory.Node) bool {
	hasSameErrors := maps.Equal(a.PoolErrors, b.PoolErrors) && slices.Equal(a.FailingDroplets, b.FailingDroplets)
	return hasSameErrors && a.Applied == b.Applied && maps.Equal(a.Servers, b.Servers)
}

func (s *site) serverState(in *instance) inventory.ServerState {
	if !in.isUp() {
		return inventory.ServerState{Health: inventory.Down}
	}
	if d := s.record(in); d.Phase == inventory.Draining && s.isWithin(s.drainTime, d.Since) {
		return inventory.ServerState{Health: inventory.Up, Sessions: 1}
	}
	return inventory.ServerState{Health: inventory.Up}
}
