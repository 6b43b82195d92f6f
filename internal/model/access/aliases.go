package access

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/internal/model/treatment"
)

// entrance is a kind of request, with the path at which it reaches an application.
type entrance struct {
	routing.Case
	appPath string
}

// below returns the request with which the entrance reaches a path at or below its own.
func (e *entrance) below(appPath string) routing.Case {
	c := e.Case
	if rest := strings.TrimPrefix(appPath, e.appPath); rest != "" {
		c.Path += rest
		c.Request.Path = c.Path
	}
	return c
}

// entrances returns the ways into some pools. One host stands for all that have the same paths.
func (s *site) entrances(cases []routing.Case, pools map[string]bool) map[string][]entrance {
	all, seen := map[string][]entrance{}, map[poolPath]bool{}
	for _, c := range cases {
		if !pools[s.Router.Find(c.Request)] {
			continue
		}
		if at, _ := s.reach(c.Request); !seen[at] {
			seen[at] = true
			all[at.pool] = append(all[at.pool], entrance{c, at.appPath()})
		}
	}
	return all
}

func (p poolPath) appPath() string {
	return strings.TrimSuffix(p.path.InApplication(), "/*")
}

// admittedAt returns the strangers who can send a request, and whether it reaches the given path of a pool's application.
func (s *site) admittedAt(req routing.Request, pool, appPath string) (strangers, bool) {
	at, all := s.reach(req)
	if at.pool != pool || at.appPath() != appPath {
		return 0, false
	}
	return all, true
}

// openedAliases returns, for each pool, the first protected URL that becomes public under another path. A rewrite gives a page a second
// URL, which a rule may exempt or not name.
func openedAliases(was, is *site, cases []routing.Case) (all []Exposure) {
	pools := map[string]bool{}
	for name := range was.pools.Changed(is.pools) {
		if p, q := was.pools.Get(name), is.pools.Get(name); p != nil && q != nil && !reflect.DeepEqual(p.Backend, q.Backend) &&
			slices.ContainsFunc(slices.Concat(p.Backend.Routes, q.Backend.Routes), treatment.Rewrites) {
			pools[name] = true
		}
	}
	if len(pools) == 0 {
		return nil
	}
	before, after := was.entrances(cases, pools), is.entrances(cases, pools)
	for _, pool := range slices.Sorted(maps.Keys(pools)) {
		for i := range before[pool] {
			if e, ok := openedAlias(was, is, pool, &before[pool][i], after[pool]); ok {
				all = append(all, e)
				break
			}
		}
	}
	return all
}

func openedAlias(was, is *site, pool string, old *entrance, current []entrance) (Exposure, bool) {
	if _, admitted := was.admitted(old.Request); admitted == everyone {
		return Exposure{}, false
	}
	for i := range current {
		parent, appPath := min(old.appPath, current[i].appPath), max(old.appPath, current[i].appPath)
		if !strings.HasPrefix(appPath+"/", parent+"/") {
			continue
		}
		protected, alias := old.below(appPath), current[i].below(appPath)
		if protected.Path == alias.Path {
			continue
		}
		known, existed := was.admittedAt(protected.Request, pool, appPath)
		direct, _ := is.admittedAt(protected.Request, pool, appPath) // has its own Exposure
		earlier, _ := was.admittedAt(alias.Request, pool, appPath)
		if now, _ := is.admittedAt(alias.Request, pool, appPath); existed && now&^(known|direct|earlier) != 0 {
			return Exposure{
				From: pool, To: pool, Requests: []routing.Match{protected.Match}, Alias: alias.String(), WasDenied: was.isDenied(protected.Request),
			}, true
		}
	}
	return Exposure{}, false
}
