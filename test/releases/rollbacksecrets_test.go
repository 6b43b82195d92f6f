package releases_test

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/container/unit"
)

// secretsOnDroplets returns the distinct values of a secret in a pool's running containers.
func (s site) secretsOnDroplets(pool, name string) []string {
	time.Sleep(10 * time.Second) // replaced containers stop
	values := map[string]bool{}
	for _, d := range s.ExistingDroplets() {
		if slices.Contains(d.Tags, "is-"+pool) && d.Container == "running" {
			config, _ := unit.ParseUserData(d.UserData)
			values[config.Secrets[name]] = true
		}
	}
	return slices.Sorted(maps.Keys(values))
}

// forbidSecret fails the test if a droplet that is created before stop is called has a value of DB.
func (s site) forbidSecret(value string) (stop func()) {
	known := s.lastDropletID()
	done := make(chan struct{})
	found := make(chan string, 1)
	go func() {
		defer close(found)
		for {
			for _, d := range s.ExistingDroplets() {
				if config, _ := unit.ParseUserData(d.UserData); d.ID > known && config.Secrets["DB"] == value {
					found <- d.Name
					return
				}
			}
			select {
			case <-done:
				return
			case <-time.After(time.Second):
			}
		}
	}()
	return func() {
		close(done)
		if name := <-found; name != "" {
			s.t.Errorf("%s was booted with the secret %q, want no such droplet", name, value)
		}
	}
}

func (s site) lastDropletID() (id int) {
	for _, d := range s.ExistingDroplets() {
		id = max(id, d.ID)
	}
	return id
}

func (s site) wantNoBootSince(id int) {
	s.t.Helper()
	if got := s.lastDropletID(); got > id {
		s.t.Errorf("droplet %d was created, want only kept droplets to be used", got)
	}
}

func (s site) wantMigrations(want int) {
	s.t.Helper()
	if got := len(s.ReleaseRuns()); got != want {
		s.t.Errorf("the release command ran %d times, want %d", got, want)
	}
}

//test:tier core
func TestRollbackKeepsRotatedSecret(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		s.expect(0, "deploy shop shop:v2")
		s.expect(0, s.setSecret("rotated"))
		stop := s.forbidSecret("original")

		s.expect(4, "rollback shop", "differs only in its secrets", "`doproxy rollback shop --with-secrets`", "--to N): 1")
		s.expect(4, "rollback shop --to 2", "`doproxy rollback shop --to 2 --with-secrets`")
		s.wantWithout(s.expect(0, "rollback shop --to 1", "keeps the current value of DB"), "brings back")
		s.wantList("serving", s.serving(), "v1")
		s.wantSecret("rotated")
		s.wantMigrations(3)
		s.expect(4, "rollback shop --to 1", "nothing to undo")
		stop()

		s.expect(0, "rollback shop --to 2 --with-secrets", "brings back an earlier version of secret DB")
		s.wantList("serving", s.serving(), "v2")
		s.wantSecret("original")
		s.wantMigrations(3)
	})
}

func TestRollbackDoesNotRestartDropletsWithReplacedSecret(t *testing.T) {
	run(t, shop("min: 1")+jobs("min: 1"), func(s site) {
		next := strings.NewReplacer("shop:v1", "shop:v2", "original", "rotated", "[work]", "[work, --new]")
		s.expect(0, s.applying(next.Replace(shop("min: 1")+jobs("min: 1"))))
		defer s.forbidSecret("original")()

		s.expect(0, "rollback shop")
		for _, pool := range []string{"shop", "jobs"} {
			s.wantList("versions of "+pool, s.running(pool), "v1")
			s.wantList("secrets of "+pool, s.secretsOnDroplets(pool, "DB"), "rotated")
		}
		s.wantList("the worker's command", s.State().Pools.Get("jobs").Template.Container.Command, "work")
	})
}

func TestDeployThatInterruptsRollbackKeepsRotatedSecret(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		s.expect(0, "deploy shop shop:v2 --secrets-file "+s.file("DB=rotated"))
		defer s.forbidSecret("original")()

		s.script("shop", "v3", failsAll)
		s.expect(0, "rollback shop --no-wait")
		s.expect(0, "deploy shop shop:v3 --no-wait")
		s.expect(0, "scale shop=2 --no-wait")
		s.expect(5, "rollout status shop --follow")
		s.awaitVersions("v1", "v1")
		s.wantSecret("rotated")
	})
}

func TestAddedSecretOutlivesRollbackToKeptDroplets(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		s.expect(0, "deploy shop shop:v2 --secrets-file "+s.file("MAIL=added\nSMS=added"))
		last := s.lastDropletID()
		s.expect(0, "rollback shop", "the next release gets again")
		s.expect(0, s.applySecret("original"))
		s.expect(0, "secret delete shop SMS")
		s.wantNoBootSince(last)

		s.script("shop", "v3", failsAll)
		s.expect(5, "deploy shop shop:v3")
		s.expect(0, "deploy shop shop:v4")
		s.wantList("MAIL", s.secretsOnDroplets("shop", "MAIL"), "added")
		s.wantList("SMS", s.secretsOnDroplets("shop", "SMS"), "")

		s.expect(0, "rollback shop --to 2")
		s.wantList("MAIL after a rollback that boots", s.secretsOnDroplets("shop", "MAIL"), "added")
	})
}

func TestDeletedSecretReturnsWithItsLastValue(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		s.expect(0, "deploy shop shop:v2 --secrets-file "+s.file("DB=rotated"))
		s.expect(0, "secret delete shop DB")

		s.expect(0, "rollback shop --to 1", "brings back secret DB")
		s.wantSecret("rotated")
	})
}

func TestRollbackOfUnfinishedRotationKeepsValueThatServes(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		s.script("shop", "v2", crashes)
		s.expect(4, "deploy shop shop:v2 --secrets-file "+s.file("DB=wrong"))
		last := s.lastDropletID()
		if _, stderr, exit := s.TryInTerminal("n\n", "rollback", "shop"); exit != 1 {
			s.t.Errorf("a declined rollback: got exit code %d, want 1:\n%s", exit, stderr)
		}

		s.expect(0, "rollback shop", "brings back an earlier version of secret DB")
		s.wantNoBootSince(last)
		s.wantSecret("original")
		s.expect(0, "status -o json", "secrets.reverted")
	})
}

func TestFailedRotationNamesFlagThatUndoesIt(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		s.expect(0, s.setSecret("mistyped")+" --no-wait")
		time.Sleep(5 * time.Second)
		s.scriptDroplet("shop-1", crashes)
		s.expect(4, "rollout status shop --follow", "`doproxy rollback shop --with-secrets`")
		s.expect(0, "scale shop=2")
		s.wantSecret("original")

		s.expect(0, "rollback shop --with-secrets")
		s.wantSecret("original")
	})
}

func TestPoolWakesWithNewSecret(t *testing.T) {
	for name, rotate := range map[string]func(site){
		"set at zero": func(s site) {
			s.expect(0, "scale shop=0")
			s.expect(0, s.setSecret("rotated"))
		},
		"scaled to zero during the rotation": func(s site) {
			s.expect(0, s.setSecret("rotated")+" --no-wait")
			s.expect(0, "scale shop=0")
			time.Sleep(time.Minute)
		},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, shop("min: 0")+jobs("min: 0"), func(s site) {
				s.expect(0, "scale shop=1 jobs=1")
				s.expect(0, "scale jobs=0")
				rotate(s)
				defer s.forbidSecret("original")()

				s.expect(0, "scale shop=2 jobs=1")
				s.expect(0, "rollout status shop --follow")
				s.wantList("secrets", s.secretsOnDroplets("shop", "DB"), "rotated")
				s.wantMigrations(2)
			})
		})
	}
}

func TestPoolWakesWithStableImageAndNewSecret(t *testing.T) {
	run(t, shop("min: 0"), func(s site) {
		s.expect(0, "scale shop=1")
		s.expect(0, "scale shop=0")
		s.script("shop", "v2", failsAll)
		s.expect(0, s.applying(strings.NewReplacer("shop:v1", "shop:v2", "8080", "9090").Replace(shop("min: 0"))))
		s.expect(0, s.setSecret("rotated"))
		stop := s.forbidSecret("original")

		s.try("scale shop=2")
		s.expect(5, "rollout status shop --follow")
		s.awaitVersions("v1", "v1")
		s.wantGoodResponses()
		s.wantMigrations(2)
		stop()

		s.expect(0, "rollback shop --to 1 --with-secrets")
		s.wantSecret("original")
	})
}

func TestAddedSecretOutlivesRollbackAfterCompletion(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		defer s.StartClients("shop").Stop()
		s.expect(0, "deploy shop shop:v2 --secrets-file "+s.file("MAIL=added"))
		s.script("shop", "v2", failsAll)
		s.awaitVersions("v1", "v1")
		time.Sleep(time.Minute)

		s.expect(0, "deploy shop shop:v3")
		s.wantList("MAIL", s.secretsOnDroplets("shop", "MAIL"), "added")
	})
}

func TestFixAfterRollbackOfGroupNamesItsTarget(t *testing.T) {
	run(t, shop("min: 1")+jobs("min: 1"), func(s site) {
		s.expect(0, "deploy shop shop:v2")
		s.expect(0, s.setSecret("rotated"))
		s.script("jobs", "v1", crashes)

		s.expect(4, "rollback shop --to 1", "`doproxy rollback shop --to 3`")
	})
}
