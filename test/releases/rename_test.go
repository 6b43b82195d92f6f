package releases_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/test/agenttest"
)

const (
	oldName, newName = "old.test", "new.test"

	asBefore   = "hosts: [old.test]"
	renamed    = "hosts: [new.test], redirect_hosts: [old.test]"
	beforeSwap = "hosts: [old.test], redirect_hosts: [new.test]"
)

// namedShop returns a file with the pool shop. backend has its hosts.
func (s site) namedShop(version, backend string) string {
	return s.file("pools:\n" + namedPool(version, backend))
}

func namedPool(version, backend string) string {
	return strings.NewReplacer("hosts: [shop.test]", backend, "shop:v1", "shop:"+version).Replace(shop("min: 2"))
}

// runRename gives test a site whose v1 accepts only the old name, v2 both, and v3 only the new one.
func runRename(t *testing.T, nodes int, backend string, test func(s site)) {
	t.Helper()
	runWith(t, agenttest.Options{Nodes: nodes}, namedPool("v1", backend), func(s site) {
		s.script("shop", "v1", dosim.Behaviour{AllowedHosts: oldName})
		s.script("shop", "v2", dosim.Behaviour{AllowedHosts: oldName + "," + newName})
		s.script("shop", "v3", dosim.Behaviour{AllowedHosts: newName})
		test(s)
	})
}

// statusOfHost returns the status of a request for a host's home page, or 0 if there is no response.
func (s site) statusOfHost(host string) int { return s.statusOfURL("http://" + host + "/") }

func (s site) statusOfURL(url string) int {
	request, err := http.NewRequestWithContext(s.Context(), http.MethodGet, url, http.NoBody)
	if err != nil {
		return 0
	}
	response, err := s.Nodes[0].Frontend().RoundTrip(request)
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	return response.StatusCode
}

func (s site) wantHosts(ofOld, ofNew int) {
	s.t.Helper()
	got := []string{fmt.Sprint(s.statusOfHost(oldName)), fmt.Sprint(s.statusOfHost(newName))}
	s.wantList("statuses of the old and the new name", got, fmt.Sprint(ofOld), fmt.Sprint(ofNew))
}

// withVisitors requests the old name during a change, and follows its redirect. No visit may fail.
func (s site) withVisitors(change func()) {
	s.t.Helper()
	stop := make(chan struct{})
	failures := make(chan map[int]int)
	go func() {
		failed := map[int]int{}
		for {
			status := s.statusOfHost(oldName)
			if status == http.StatusPermanentRedirect {
				status = s.statusOfHost(newName)
			}
			if status != http.StatusOK {
				failed[status]++
			}
			select {
			case <-stop:
				failures <- failed
				return
			case <-time.After(100 * time.Millisecond):
			}
		}
	}()

	change()
	close(stop)
	if got := <-failures; len(got) > 0 {
		s.t.Errorf("failed visits by status: got %v, want none", got)
	}
}

func TestRedirectWaitsWhileTheNewNameIsRejected(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			runRename(t, nodes, asBefore, func(s site) {
				s.withVisitors(func() {
					for range 2 {
						s.expect(4, "apply -f "+s.namedShop("v1", renamed), "old.test keeps serving", "clients of new.test get errors", "ALLOWED_HOSTS")
					}
					time.Sleep(time.Minute)
					s.wantHosts(http.StatusOK, http.StatusBadRequest)
					s.wantNone(s.expect(0, "status", "host.rejected", "critical"), "clients are served")

					s.expect(0, "apply -f "+s.namedShop("v2", renamed))
				})
				s.wantHosts(http.StatusPermanentRedirect, http.StatusOK)
				s.wantNone(s.status(), "host.rejected")
			})
		})
	}
}

//test:tier core
func TestSwapKeepsItsRedirectWhileTheNewNameIsRejected(t *testing.T) {
	runRename(t, 3, beforeSwap, func(s site) {
		s.withVisitors(func() {
			for range 2 {
				s.expect(4, "apply -f "+s.namedShop("v1", renamed), "the application rejects the host name new.test")
			}
			s.wantHosts(http.StatusOK, http.StatusPermanentRedirect)
			s.wantNone(s.expect(0, "status", "redirect.blocked"), "critical")

			s.expect(0, "apply -f "+s.namedShop("v1", beforeSwap))
		})
		s.wantHosts(http.StatusOK, http.StatusPermanentRedirect)
		s.wantNone(s.status(), "redirect.blocked")
	})
}

// TestBlockedRenameCanBeChanged checks that the health check never carries a name that the serving droplets reject.
func TestBlockedRenameCanBeChanged(t *testing.T) {
	for name, next := range map[string]struct {
		exit             int
		version, backend string
	}{
		"taken back":                {0, "v1", asBefore},
		"taken back with a release": {0, "v2", asBefore},
		"another name":              {4, "v1", "hosts: [third.test], redirect_hosts: [old.test]"},
		"without the redirect":      {4, "v1", "hosts: [new.test, old.test]"},
	} {
		t.Run(name, func(t *testing.T) {
			runRename(t, 3, asBefore, func(s site) {
				s.withVisitors(func() {
					s.expect(4, "apply -f "+s.namedShop("v1", renamed))
					s.expect(next.exit, "apply -f "+s.namedShop(next.version, next.backend))
					time.Sleep(time.Minute)
				})
			})
		})
	}
}

func TestRenameWithItsReleaseFailsNoVisit(t *testing.T) {
	runRename(t, 3, asBefore, func(s site) {
		s.withVisitors(func() {
			s.expect(0, "apply --no-wait -f "+s.namedShop("v2", renamed), "old.test keeps serving")
			time.Sleep(3 * time.Second)
			s.wantNone(s.expect(0, "status", "redirect.pending"), "critical")
			s.expect(0, "apply -f "+s.namedShop("v2", renamed))
		})
		s.wantHosts(http.StatusPermanentRedirect, http.StatusOK)
	})
}

func TestRenameWithAFailedMigrationKeepsTheOldName(t *testing.T) {
	runRename(t, 1, asBefore, func(s site) {
		s.script("shop", "v3", dosim.Behaviour{AllowedHosts: newName, Container: dosim.ContainerBehaviour{ReleaseExitCode: 1}})
		s.withVisitors(func() {
			s.expect(4, "apply -f "+s.namedShop("v3", renamed))
			s.expect(4, "rollback shop", "rejects the host name new.test")
			time.Sleep(time.Minute)
		})
		s.wantHosts(http.StatusOK, http.StatusBadRequest)
		s.expect(0, "status", "host.rejected", "new.test")
	})
}

func TestRollbackThatRejectsTheNewName(t *testing.T) {
	runRename(t, 1, asBefore, func(s site) {
		s.expect(0, "apply -f "+s.namedShop("v3", renamed))
		s.wantHosts(http.StatusPermanentRedirect, http.StatusOK)

		s.expect(0, "rollback shop --dry-run", "generation 1 rejects the host name new.test")
		if out, errs, _ := s.TryInTerminal("n", "rollback", "shop"); !strings.Contains(out+errs, "Roll back anyway?") {
			t.Errorf("got:\n%s%s\nwant a question", out, errs)
		}
		s.wantHosts(http.StatusPermanentRedirect, http.StatusOK)
		s.expect(4, "rollback shop", "clients of new.test get errors")
		s.wantNone(s.expect(0, "status", "critical", "clients of new.test get errors"), "clients are served")

		s.expect(0, "apply -f "+s.namedShop("v1", beforeSwap))
		s.wantHosts(http.StatusOK, http.StatusPermanentRedirect)
		s.wantNone(s.status(), "host.rejected")
	})
}

func TestFixNamesTheHostThatARollbackRejects(t *testing.T) {
	runRename(t, 1, asBefore, func(s site) {
		s.withVisitors(func() { s.expect(0, "apply -f "+s.namedShop("v2", renamed)) })
		time.Sleep(untilFinal)
		s.script("shop", "v2", failsAll)
		clients := s.StartClients("shop")
		defer clients.Stop()
		time.Sleep(time.Minute)
		s.expect(0, "status -o json", "Only if the change is at fault", "restores a release that rejects the host name new.test")
	})
}

func TestRollbackToAReleaseThatWasNeverAskedForTheNewName(t *testing.T) {
	runRename(t, 1, asBefore, func(s site) {
		s.withVisitors(func() {
			s.expect(0, "apply -f "+s.namedShop("v2", asBefore))
			s.expect(0, "apply -f "+s.namedShop("v2", renamed))
		})
		s.expect(0, "rollback shop --dry-run", "may reject the newer host name new.test")
	})
}

func TestHarmlessRenameIsForgotten(t *testing.T) {
	for name, b := range map[string]dosim.Behaviour{"any name": works, "no home page": {ErrorRate: 1}} {
		t.Run(name, func(t *testing.T) {
			run(t, namedPool("v1", asBefore), func(s site) {
				s.script("shop", "v1", b)
				s.expect(0, "apply -f "+s.namedShop("v1", renamed))
				if got := s.statusOfHost(oldName); got != http.StatusPermanentRedirect {
					s.t.Errorf("the old name has the status %d, want a redirect", got)
				}
				if got := s.State().Pools.Get("shop").Rename; got != nil {
					s.t.Errorf("the pool has the rename %+v, want none", got)
				}
			})
		})
	}
}

func TestRedirectBeginsIfProbesHang(t *testing.T) {
	run(t, namedPool("v1", asBefore), func(s site) {
		s.script("shop", "v1", dosim.Behaviour{HangsAt: "/"})
		s.expect(0, "apply -f "+s.namedShop("v1", renamed))
		if got := s.statusOfHost(oldName); got != http.StatusPermanentRedirect {
			s.t.Errorf("the old name has the status %d, want a redirect", got)
		}
	})
}

func TestRedirectNeverWaitsAroundADenial(t *testing.T) {
	const denial = ", health_host: old.test, rules: [{host: new.test, path: /admin, deny: true}]"
	for name, steps := range map[string][]string{"with the rename": {renamed + denial}, "afterwards": {renamed, renamed + denial}} {
		t.Run(name, func(t *testing.T) {
			runRename(t, 1, asBefore, func(s site) {
				var output string
				for _, backend := range steps {
					output = s.expect(4, "apply -f "+s.namedShop("v1", backend), "clients of new.test get errors")
				}
				s.wantNone(output, "keeps serving")
				if want := "the redirect of old.test starts immediately"; !strings.Contains(output, want) {
					t.Errorf("got:\n%s\nwant %q", output, want)
				}
				s.wantHosts(http.StatusPermanentRedirect, http.StatusBadRequest)
			})
		})
	}
}

// withAPI returns a file with shop, and a second pool for a path of its site.
func (s site) withAPI(backend, apiVersion, apiBackend string) string {
	api := strings.NewReplacer("name: shop", "name: api", "is-shop", "is-api").Replace(namedPool(apiVersion, apiBackend))
	return s.file("pools:\n" + namedPool("v2", backend) + api)
}

func TestRedirectWaitsForEveryPoolOfTheSite(t *testing.T) {
	for _, form := range []string{"hosts: [%s], paths: [/api]", "routes: [{host: %s, path: /api}]"} {
		t.Run(form, func(t *testing.T) {
			runRename(t, 3, asBefore, func(s site) {
				s.script("api", "v1", dosim.Behaviour{AllowedHosts: oldName})
				s.expect(0, "apply -f "+s.withAPI(asBefore, "v1", fmt.Sprintf(form, oldName)))

				s.withVisitors(func() {
					s.expect(4, "apply -f "+s.withAPI(renamed, "v1", fmt.Sprintf(form, newName)), "clients of new.test get errors")
					time.Sleep(time.Minute)
					s.wantHosts(http.StatusOK, http.StatusOK)
					s.wantList("pools of the old name's API", s.Nodes[0].Frontend().Pools(oldName, "/api/users"), "api")
					s.wantNone(s.expect(0, "status", "critical host.rejected api"), "pool.down")

					s.expect(0, "apply -f "+s.withAPI(renamed, "v2", fmt.Sprintf(form, newName)))
				})
				s.wantHosts(http.StatusPermanentRedirect, http.StatusOK)
			})
		})
	}
}

func TestHeldNameKeepsTheRulesOfTheSite(t *testing.T) {
	const rules = ", rules: [{host: %s, path: /secret, respond: {status: 410}}]"
	runRename(t, 1, asBefore+fmt.Sprintf(rules, oldName), func(s site) {
		s.expect(4, "apply -f "+s.namedShop("v1", renamed+fmt.Sprintf(rules, newName)), "old.test keeps serving")
		if got := s.statusOfURL("http://old.test/secret"); got != http.StatusGone {
			t.Errorf("got the status %d, want 410", got)
		}
	})
}

func TestRenameWarnsOnlyOfTrueExposure(t *testing.T) {
	const guarded = "hosts: [%s], paths: [/admin], access: [{allow: [192.0.2.1]}]"
	runRename(t, 1, asBefore, func(s site) {
		s.expect(0, "apply -f "+s.withAPI(asBefore, "v2", fmt.Sprintf(guarded, oldName)))
		s.wantNone(s.expect(0, "apply --dry-run -f "+s.withAPI(renamed, "v2", fmt.Sprintf(guarded, newName))), "will be public")
		s.expect(4, "apply --dry-run -f "+s.withAPI(renamed, "v2", fmt.Sprintf(guarded, "other.test")), "will be public")
	})
}
