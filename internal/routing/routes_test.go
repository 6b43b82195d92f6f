package config

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func TestRoutesAreSpecificFirst(t *testing.T) {
	var got []string
	for _, r := range Routes([]Backend{
		{Name: "a", Paths: []string{"/x", "/x/long/"}}, {Name: "b", Hosts: []string{"H."}}, {Name: "every", Paths: []string{"/*"}}, {Name: "d"},
		{Name: "c", Hosts: []string{"h"}, Paths: []string{"/y/**"}}, {Name: "star", Hosts: []string{"*.h", "*.g.h"}, Paths: []string{"/long/path"}},
		{Name: "second", Hosts: []string{"h"}},
	}) {
		got = append(got, r.Host+r.Path+"="+r.Backend)
	}
	if s := strings.Join(got, " "); s != "h/y=c h=b *.g.h/long/path=star *.h/long/path=star /x/long=a /x=a =every" {
		t.Fatal(s)
	}
}

// pick returns up to n of the words.
func pick(r *rand.Rand, n int, words ...string) (out []string) {
	for range r.IntN(n + 1) {
		out = append(out, words[r.IntN(len(words))])
	}
	return out
}

// TestTableFindsTheFirstRoute: what HAProxy finds in its map is the first route that matches, however the pools' hosts and paths overlap; and
// each example is taken by its route.
func TestTableFindsTheFirstRoute(t *testing.T) {
	hosts := []string{"a.test", "*.a.test", "b.a.test", "*.b.a.test", "any.a.test", "*.test", "any", "c.test"}
	paths := []string{"/", "/x", "/x/y", "/xy", "/x/y/z"}
	matches := func(r *Route, host, path string) bool {
		domain, isStar := strings.CutPrefix(r.Host, "*")
		return (r.Host == "" || r.Host == host || isStar && strings.HasSuffix(host, domain)) && strings.HasPrefix(path+"/", r.Path+"/")
	}
	for seed := range uint64(2000) {
		r := rand.New(rand.NewPCG(seed, 1))
		var c Config
		for i := range 1 + r.IntN(4) {
			c.Backends = append(c.Backends, Backend{Name: fmt.Sprint("p", i), Hosts: pick(r, 3, hosts...), Paths: pick(r, 2, paths...)})
		}
		routes := Routes(c.Backends)
		table := newRouteTable(routes)
		for _, host := range []string{"", "a.test", "b.a.test", "z.b.a.test", "y.z.b.a.test", "any.a.test", "c.test", "other"} {
			for _, path := range append(paths, "/x/yy", "//x", "/x//y", "") {
				want := ""
				if i := slices.IndexFunc(routes, func(r Route) bool { return matches(&r, host, path) }); i >= 0 {
					want = routes[i].Backend
				}
				if got := table.find(host, path); got != want {
					t.Fatalf("seed %d: %s%s goes to %q, and the first route that matches to %q\n%+v", seed, host, path, got, want, c.Backends)
				}
			}
		}
		for i, e := range c.RouteExamples() {
			if !matches(&routes[i], e.Host, e.Path) || table.find(e.Host, e.Path) != e.Backend {
				t.Fatalf("seed %d: %+v is no example of %+v", seed, e, routes[i])
			}
		}
	}
}

func TestReroutes(t *testing.T) {
	web, one := Backend{Name: "web"}, Backend{Name: "one", Hosts: []string{"a.test"}}
	star := Backend{Name: "star", Hosts: []string{"*.test"}}
	for _, c := range []struct {
		name          string
		before, after []Backend
		want          string
	}{
		{"nothing changes", []Backend{web, one}, []Backend{one, web}, ""},
		{"a star takes nothing from an exact host", []Backend{one}, []Backend{one, star}, ""},
		{"but from the pool for the rest", []Backend{web, one}, []Backend{web, one, star}, "web>star *.test"},
		{"a path", []Backend{web, one}, []Backend{web, one, {Name: "shop", Paths: []string{"/shop", "/shop/x"}}}, "web>shop /shop"},
		{"a path of a host", []Backend{web, one}, []Backend{web, one, {Name: "shop", Hosts: []string{"A.test"}, Paths: []string{"/shop/*"}}}, "one>shop a.test/shop"},
		{"all", []Backend{web}, []Backend{web, {Name: "all", Paths: []string{"/"}}}, "web>all /"},
		{"a host moves", []Backend{one, star}, []Backend{{Name: "one", Hosts: []string{"b.test"}}, {Name: "star", Hosts: []string{"a.test"}}}, "one>star a.test, star>one b.test"},
		{"a host is given up", []Backend{one, star}, []Backend{{Name: "one", Hosts: []string{"other"}}, star}, "one>star a.test"},
		{"a part of it that another has below", []Backend{one, {Name: "x", Hosts: []string{"*.test"}, Paths: []string{"/x"}}, web}, []Backend{{Name: "one", Hosts: []string{"b.test"}}, {Name: "x", Hosts: []string{"*.test"}, Paths: []string{"/x"}}, web},
			"one>web a.test, one>x a.test/x, web>one b.test, x>one b.test/x"},
		{"to nobody", []Backend{one}, []Backend{{Name: "one", Hosts: []string{"b.test"}}}, ""},
		{"from one that goes", []Backend{one}, []Backend{star}, ""},
	} {
		var got []string
		for _, r := range Reroutes(c.before, c.after) {
			got = append(got, r.From+">"+r.To+" "+strings.Join(r.Requests, " "))
		}
		slices.Sort(got)
		if s := strings.Join(got, ", "); s != c.want {
			t.Errorf("%s: %s\nwant %s", c.name, s, c.want)
		}
	}
}

// TestReroutesAreComplete: whatever changes, each request that another backend takes is among those that Reroutes names, and no other is.
func TestReroutesAreComplete(t *testing.T) {
	hosts := []string{"a.test", "*.a.test", "b.a.test", "*.test", "c"}
	paths := []string{"/", "/x", "/x/y"}
	for seed := range uint64(2000) {
		r := rand.New(rand.NewPCG(seed, 2))
		draw := func() (all []Backend) {
			for i := range 1 + r.IntN(3) {
				all = append(all, Backend{Name: fmt.Sprint("p", i), Hosts: pick(r, 2, hosts...), Paths: pick(r, 2, paths...)})
			}
			return all
		}
		before, after := draw(), draw()
		was, is := newRouteTable(Routes(before)), newRouteTable(Routes(after))
		named := map[string]bool{}
		for _, reroute := range Reroutes(before, after) {
			for _, request := range reroute.Requests {
				i := strings.IndexByte(request+"/", '/')
				route := Route{Host: request[:i], Path: strings.TrimSuffix(request[i:], "/")}
				for _, host := range []string{"a.test", "b.a.test", "z.a.test", "z.test", "c", "d"} {
					for _, path := range []string{"/", "/x", "/x/y", "/z"} {
						if newRouteTable([]Route{{route.Host, route.Path, "x"}}).find(host, path) != "" && was.find(host, path) == reroute.From && is.find(host, path) == reroute.To {
							named[host+path] = true
						}
					}
				}
			}
		}
		for _, host := range []string{"a.test", "b.a.test", "z.a.test", "z.test", "c", "d"} {
			for _, path := range []string{"/", "/x", "/x/y", "/z"} {
				from, to := was.find(host, path), is.find(host, path)
				isLost := from != "" && to != "" && from != to && slices.ContainsFunc(after, func(b Backend) bool { return b.Name == from })
				if isLost != named[host+path] {
					t.Fatalf("seed %d: %s%s goes from %q to %q, named: %v\n%+v\n%+v\n%+v", seed, host, path, from, to, named[host+path], before, after, Reroutes(before, after))
				}
			}
		}
	}
}
