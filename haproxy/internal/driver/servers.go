package driver

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/haproxy/internal/config"
	"github.com/doproxy/doproxy/haproxy/internal/stats"
	"github.com/doproxy/doproxy/haproxy/runtime"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// servers tracks the servers in HAProxy, decides their current weights, and plans the runtime commands that they need.
type servers struct {
	o       Options
	desired *config.Config // nil before the first Apply
	loaded  *loaded        // read only
	// Changes are reported to file, and those that need a reload to byReload.
	file     *configFile
	byReload *serverReload

	// lastKnown is what HAProxy had when it was last asked, and what was changed since:
	// servers by backend, sorted by name. Nil: not known.
	lastKnown map[string][]runtime.ServerState
	// unchecked are servers that HAProxy has just got, or that were down before its worker
	// began, and whose first check has not been seen to end, with the time at which that
	// began. They are held at weight 0. Like the
	// keys of leaving, theirs are backend/server.
	unchecked map[string]time.Time
	leaving   map[string]leaving
	removed   removedServers
	// moving are the keys of desired servers that boot or drain.
	moving  []string
	unusual map[string]unusualServers // of what is wanted, by backend
	// ramps are the servers, by such a key, whose weight grows; panicking has the backends whose
	// ejected servers serve.
	ramps     map[string]ramp
	panicking map[string]bool
	wanted    []runtime.ServerState // of one backend, during converge
	// nextConverge is when HAProxy may have to be given changes; see compare. toCompare are the servers, by such a key,
	// of which something may not be as it should; nil: all.
	nextConverge time.Time
	toCompare    map[string]bool
}

// compare has the next converge, which is due immediately, find out whether HAProxy has these servers as it should.
func (s *servers) compare(keys ...string) {
	s.nextConverge = time.Time{}
	for _, key := range keys {
		if s.toCompare != nil {
			s.toCompare[key] = true
		}
	}
}

// compareAll is compare for all servers.
func (s *servers) compareAll() { s.nextConverge, s.toCompare = time.Time{}, nil }

// differences returns the changes that bring the servers of a backend to what they should be.
func (s *servers) differences(b *config.Backend) []Change {
	has, isNumbered := s.lastKnown[b.Name], s.loaded.layout.IsNumbered(b.Name)
	if s.toCompare == nil {
		return Diff(s.ownServers(b.Name, has), s.states(b, isNumbered))
	}
	part := config.Backend{Name: b.Name}
	var some []runtime.ServerState
	var names []string
	prefix := b.Name + "/"
	for key := range s.toCompare {
		if name, isHere := strings.CutPrefix(key, prefix); isHere {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	for _, name := range names {
		if i, isWanted := config.FindServer(b, name); isWanted {
			part.Servers = append(part.Servers, b.Servers[i])
		}
		if i, isThere := searchStates(has, name); isThere {
			some = append(some, has[i])
		}
	}
	return Diff(s.ownServers(b.Name, some), s.states(&part, isNumbered))
}

// leaving is a server in maintenance that still has connections.
type leaving struct {
	since, next time.Time
	pause       time.Duration
}

func newServers() servers {
	return servers{unchecked: map[string]time.Time{}, leaving: map[string]leaving{}, removed: removedServers{}}
}

// forgetWorker is called when another worker has taken the place of the last one.
func (s *servers) forgetWorker() {
	clear(s.leaving)
	s.lastKnown = nil
}

// forgetGone drops what is kept of servers that HAProxy does not have any more.
func (s *servers) forgetGone() {
	for key := range s.leaving {
		if s.find(key) == nil {
			delete(s.leaving, key)
		}
	}
	for key := range s.unchecked {
		if s.find(key) == nil {
			delete(s.unchecked, key)
		}
	}
}

// find returns what HAProxy has for a key, or nil.
func (s *servers) find(key string) *runtime.ServerState {
	backend, name, _ := strings.Cut(key, "/")
	if i, ok := searchStates(s.lastKnown[backend], name); ok {
		return &s.lastKnown[backend][i]
	}
	return nil
}

func searchStates(servers []runtime.ServerState, name string) (int, bool) {
	return slices.BinarySearchFunc(servers, name, func(s runtime.ServerState, name string) int { return strings.Compare(s.Name, name) })
}

func (s *servers) isHeld(backend, name string) bool {
	if len(s.unchecked) == 0 {
		return false
	}
	_, isUnchecked := s.unchecked[backend+"/"+name]
	return isUnchecked
}

// states returns what HAProxy should have for the servers of a backend. The result is
// valid until the next call.
func (s *servers) states(b *config.Backend, isNumbered bool) []runtime.ServerState {
	out := s.wanted[:0]
	for i := range b.Servers {
		server := &b.Servers[i]
		state := runtime.ServerState{
			Name: server.Name, Address: server.Address, Port: server.Port, Weight: s.currentWeight(b.Name, server), Checks: true,
		}
		if isNumbered {
			state.ID = server.ServerID
		}
		out = append(out, state)
	}
	s.wanted = out
	return out
}

// held counts the servers that should serve but wait for their first check.
func (s *servers) held() int {
	n := 0
	for key := range s.unchecked {
		if s.desiredWeight(key) > 0 {
			n++
		}
	}
	return n
}

// desiredWeight is the weight that a server should have once it is not held.
func (s *servers) desiredWeight(key string) uint16 {
	if s.desired == nil {
		return 0
	}
	backend, name, _ := strings.Cut(key, "/")
	if b := config.FindBackend(s.desired, backend); b != nil {
		if i, ok := config.FindServer(b, name); ok {
			return b.Servers[i].Weight
		}
	}
	return 0
}

// releaseChecked ends the hold of servers whose first check has ended. One that is
// down needs no hold: HAProxy itself keeps sessions from it until it is up.
func (s *servers) releaseChecked(sample stats.Sample) {
	now := s.o.Now()
	for key, since := range s.unchecked {
		backend, name, _ := strings.Cut(key, "/")
		h, ok := sample.Server(backend, name)
		if ok && (h.Up || strings.HasPrefix(h.Status, "DOWN")) || now.Sub(since) >= s.o.HoldDeadline+s.checkInterval(backend) {
			delete(s.unchecked, key)
			if s.desiredWeight(key) > 0 {
				s.compare(key)
				s.file.markChanged()
			}
		}
	}
}

// checkInterval is how long after a worker has begun the first check of a server may come.
func (s *servers) checkInterval(backend string) time.Duration {
	if s.desired == nil {
		return 0
	}
	if b := config.FindBackend(s.desired, backend); b != nil {
		return cmp.Or(b.CheckInter, time.Duration(inventory.Backend{}.WithDefaults().CheckInterval))
	}
	return 0
}

// isMoving reports whether a desired server boots or drains.
func (s *servers) isMoving() bool { return len(s.moving) > 0 }

// unusualServers are those of one backend that are not just serving.
type unusualServers struct {
	of         []config.Server
	moving     []string // keys of those with weight 0
	hasEjected bool
}

// findUnusual takes in what is desired. It goes through the backends whose servers have changed.
func (s *servers) findUnusual(want *config.Config) {
	before := s.unusual
	s.unusual, s.moving = make(map[string]unusualServers, len(want.Backends)), nil
	for i := range want.Backends {
		b := &want.Backends[i]
		u := before[b.Name]
		if !lists.IsSame(u.of, b.Servers) {
			u = unusualServers{of: b.Servers, hasEjected: hasEjected(b)}
			for j := range b.Servers {
				if b.Servers[j].Weight == 0 {
					u.moving = append(u.moving, b.Name+"/"+b.Servers[j].Name)
				}
			}
		}
		s.unusual[b.Name], s.moving = u, append(s.moving, u.moving...)
	}
}

// separateIDs takes the ServerID from servers of a backend that have that of one
// before them, as records may say that were written by hand. Those get HAProxy's own
// choice until the leader has given them one. before is what was desired before, or nil:
// its servers are known to have separate ones.
func separateIDs(before, cfg *config.Config) {
	shared := cfg.Backends // others have it, too
	// seen has a bit for each ID, in words of 64. It is a map because the IDs of existing servers are high and far apart.
	seen := map[uint32]uint64{}
	for i := range shared {
		servers := shared[i].Servers
		if before != nil && i < len(before.Backends) && lists.IsSame(before.Backends[i].Servers, servers) {
			continue
		}
		clear(seen)
		for j := range servers {
			id := servers[j].ServerID
			if id == 0 || id > config.MaxServerID {
				continue // which is another matter
			}
			if bit := uint64(1) << (id % 64); seen[id/64]&bit == 0 {
				seen[id/64] |= bit
				continue
			}
			if lists.IsSame(servers, shared[i].Servers) {
				servers = slices.Clone(servers)
			}
			servers[j].ServerID = 0
		}
		if !lists.IsSame(servers, shared[i].Servers) {
			cfg.Backends = slices.Clone(cfg.Backends)
			cfg.Backends[i].Servers = servers
		}
	}
}
