package treatment

import (
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/inventory"
)

// HAProxy has one size for all buffers, and keeps a part of each free for the headers that rules add (configuration manual,
// "tune.maxrewrite"). Where a body fills the rest, it responds with an error in place of a header that does not fit. So the pool that
// adds the most decides how many connections fit into a node's memory.

const (
	// DefaultMaxHeader is how many bytes of headers fit into HAProxy's own buffers, which have 16 KiB with the DefaultReserve.
	DefaultMaxHeader = 15 << 10
	// DefaultReserve is the least reserve, and the step in which it grows.
	DefaultReserve = 1 << 10

	ownHeadersSize    = 512 // such as X-Forwarded-For
	sourcedHeaderSize = 128 // a header whose value comes from the request
	headerOverhead    = 16
	tlsKiB            = 32 // for a connection, beside its two buffers
)

// ConnectionKiB estimates the memory of a client connection for a size of buffers.
func ConnectionKiB(bufferSize int) int { return 2*bufferSize>>10 + tlsKiB }

// HeaderReserve returns the reserve in bytes for requests that are subject to the options of an owner and of a target, which may be the
// same, and to rules. It counts the rules that can match one request together.
func HeaderReserve(owner, target *inventory.Backend, rules []Rule) int {
	paths := []string{""}
	for _, r := range rules {
		paths = append(paths, Prefix(r.Path))
	}

	ofOwner := 0
	if owner != target {
		ofOwner = requestSize(owner, nil)
	}

	longest := 0
	for _, path := range paths {
		for _, host := range hostsOf(rules) {
			matching := slices.DeleteFunc(slices.Clone(rules), func(r Rule) bool { return !r.mayMatch(host, path) })
			longest = max(longest, ofOwner+requestSize(target, matching), responseSize(owner, matching))
		}
	}
	steps := (longest + ownHeadersSize + DefaultReserve - 1) / DefaultReserve
	return steps * DefaultReserve
}

// hostsOf returns the hosts that rules name, and an empty one for all others.
func hostsOf(rules []Rule) []string {
	hosts := []string{""}
	for _, r := range rules {
		if host := inventory.CanonicalHost(r.Host); !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

func (r Rule) mayMatch(host, path string) bool {
	if !(routing.Match{Host: inventory.CanonicalHost(r.Host)}).CoversHost(host) {
		return false
	}
	if r.Exact {
		return path == Prefix(r.Path)
	}
	return inventory.HasPathPrefix(path, r.Path)
}

func requestSize(target *inventory.Backend, rules []Rule) int {
	changes := declaredChanges(Set, target.RequestHeaders, Source{}, false)
	for _, r := range rules {
		changes = append(changes, r.requestHeaders()...)
	}
	return changes.size() + len(target.RequestHeadersFrom)*sourcedHeaderSize
}

func responseSize(owner *inventory.Backend, rules []Rule) int {
	changes, cors := declaredChanges(Set, owner.ResponseHeaders, Source{}, false), 0
	for _, r := range rules {
		changes = append(changes, r.responseHeaders()...)
		if r.CORS != nil {
			cors = max(cors, 3*sourcedHeaderSize+len(strings.Join(r.CORS.ExposeHeaders, ", ")))
		}
	}
	return changes.size() + cors
}

// size returns the most that any of the changes add together. A header that is set again takes its room only once.
func (all HeaderChanges) size() (total int) {
	longest := map[string]int{}
	for i := range all {
		c := &all[i]
		size, name := len(c.Name)+len(c.Value)+headerOverhead, strings.ToLower(c.Name)
		if c.Action == Add {
			total += size
		} else {
			longest[name] = max(longest[name], size)
		}
	}
	for _, size := range longest {
		total += size
	}
	return total
}
