package releases_test

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

func listensOn(address string) dosim.Behaviour {
	return dosim.Behaviour{NoApp: true, Container: dosim.ContainerBehaviour{Listens: netip.MustParseAddrPort(address)}}
}

func TestContainerThatListensElsewhereIsNamedAndAwaited(t *testing.T) {
	const blog = "{name: blog, min: 1, backend: {hosts: [blog.test]}, template: {tags: [is-blog], container: {image: 'shop:v3', port: 3000}}}"
	run(t, shop("min: 1"), func(s site) {
		for _, test := range []struct{ pool, command, address, want string }{
			{"blog", "apply -f " + s.file(blog), "0.0.0.0:8080", "listens on 0.0.0.0:8080, not on port 3000"},
			{"shop", "deploy shop shop:v3", "127.0.0.1:8080", "listens only on 127.0.0.1:8080"},
		} {
			s.script(test.pool, "v3", listensOn(test.address))
			s.expect(0, test.command+" --no-wait")
			s.Await("the container runs", func() error {
				if got := s.running(test.pool); !slices.Contains(got, "v3") {
					return fmt.Errorf("%v run", got)
				}
				return nil
			})
			s.expect(7, test.command+" --timeout 15s", test.want)

			time.Sleep(2 * time.Minute)
			s.expect(0, "status", test.want)
			bought := s.State().Pools.Get(test.pool).NextOrdinal
			s.script(test.pool, "v3", works) // it was only slow
			s.expect(0, test.command)
			if got := s.State().Pools.Get(test.pool).NextOrdinal; got != bought {
				s.t.Errorf("%s has bought %d droplets, want %d", test.pool, got, bought)
			}
			s.wantNone(s.expect(0, "droplet list"), "listens")
		}
	})
}
