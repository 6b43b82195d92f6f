package releases_test

import (
	"crypto/ed25519"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/digitalocean/godo"
	"golang.org/x/crypto/ssh"

	"github.com/doproxy/doproxy/cloud/dosim"
)

//test:tier core
func TestOnlyAdminRollsBackAccessToDroplets(t *testing.T) {
	key, err := ssh.NewPublicKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)).Public())
	if err != nil {
		t.Fatal(err)
	}
	for field, keys := range map[string]string{
		"template.tags":     "tags: [is-shop, database]",
		"template.ssh_keys": "tags: [is-shop], ssh_keys: ['" + ssh.FingerprintLegacyMD5(key) + "']",
	} {
		t.Run(field, func(t *testing.T) {
			without := shop("min: 1")
			with := strings.Replace(without, "tags: [is-shop]", keys, 1)
			run(t, without, func(s site) {
				_, _, err := s.API.Keys.Create(s.Context(), &godo.KeyCreateRequest{Name: "alice", PublicKey: string(ssh.MarshalAuthorizedKey(key))})
				s.check(err)
				s.expect(0, "apply -f "+s.file("pools:\n"+with))
				token := filepath.Join(s.t.TempDir(), "token")
				s.expect(0, "token create --name alice --role operator --pool shop --output-file "+token)
				removal := "apply -f " + s.file("pools:\n"+without)

				s.expect(0, removal+" --no-wait")
				// The rollout is unfinished, which excuses a tag, but not a key.
				s.expect(map[string]int{"template.tags": 0, "template.ssh_keys": 8}[field], "rollback shop --token-file "+token)

				s.expect(0, removal)
				s.expect(8, "rollback shop --token-file "+token, field, "have an admin roll back")
				s.expect(0, "rollback shop")
			})
		})
	}
}

func TestFailedDeployKeepsUnfinishedRemovalOfAccess(t *testing.T) {
	for name, tc := range map[string]struct {
		pools, tagged, failing string
		behaviour              dosim.Behaviour
	}{
		"alone":         {shop("min: 2"), "shop", "shop", failsAll},
		"canary":        {shop(withCanary), "shop", "shop", failsAll},
		"source fails":  {shop("min: 1") + jobs("min: 1"), "shop", "shop", failsAll},
		"worker fails":  {shop("min: 1") + jobs("min: 1"), "shop", "jobs", crashes},
		"tag of worker": {shop("min: 1") + jobs("min: 1"), "jobs", "shop", failsAll},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, strings.Replace(tc.pools, "is-"+tc.tagged, "is-"+tc.tagged+", database", 1), func(s site) {
				defer s.StartClients("shop").Stop()
				token := filepath.Join(s.t.TempDir(), "token")
				s.expect(0, "token create --name alice --role operator --output-file "+token)
				s.script(tc.failing, "v2", tc.behaviour)
				s.expect(0, "apply --no-wait -f "+s.file("pools:\n"+tc.pools))

				s.expect(4, "deploy shop shop:v2", "the release failed")
				time.Sleep(5 * time.Second)
				s.wantGoodResponses()
				s.wantWithout(s.expect(0, "pool show -o yaml "+tc.tagged), "database")
				if tc.tagged == "shop" {
					s.expect(8, "rollback shop --token-file "+token, "template.tags")
				}

				s.expect(0, "deploy shop shop:v3")
				s.wantWithout(s.expect(0, "pool show -o yaml "+tc.tagged), "database")
			})
		})
	}
}

func TestOperatorRollsBackReleaseAndKeepsAddedTag(t *testing.T) {
	pools := shop("min: 1") + jobs("min: 1")
	tagged := strings.ReplaceAll(pools, "tags: [", "tags: [audited, ")
	for name, fail := range map[string]func(site){
		"completed": func(s site) {
			s.expect(0, "apply -f "+s.file("pools:\n"+strings.Replace(tagged, "shop:v1", "shop:v2", 1)))
			s.script("shop", "v2", failsAll)
		},
		"paused": func(s site) {
			s.script("shop", "v2", failsAll)
			s.expect(0, "apply --no-wait -f "+s.file("pools:\n"+tagged))
			s.expect(4, "deploy shop shop:v2", "doproxy rollback shop")
		},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, pools, func(s site) {
				token := filepath.Join(s.t.TempDir(), "token")
				s.expect(0, "token create --name ci --role operator --pool shop --pool jobs --output-file "+token)
				fail(s)

				s.wantWithout(s.expect(0, "rollback shop --no-wait --token-file "+token), "tags:")
				s.expect(0, "rollout pause shop")
				s.try("rollback shop --to 1 --no-wait --token-file " + token) // it is joined or rejected, and removes no tag
				s.expect(0, "rollout resume shop")

				s.wantGoodResponses()
				s.expect(0, "pool show -o yaml shop", "audited", "shop:v1")
				s.expect(0, "pool show -o yaml jobs", "audited")
				s.expect(8, "rollback shop --to 1 --token-file "+token, "template.tags")
			})
		})
	}
}

func TestSecretAfterFailedDeployKeepsRemovalOfAccess(t *testing.T) {
	pools := shop("min: 1") + jobs("min: 1")
	run(t, strings.ReplaceAll(pools, "tags: [", "tags: [database, "), func(s site) {
		s.script("shop", "v2", failsAll)
		s.expect(0, "apply --no-wait -f "+s.file("pools:\n"+pools))
		s.expect(4, "deploy shop shop:v2")

		s.expect(0, "secret set shop -f "+s.file("DB=rotated"))
		s.wantGoodResponses()
		s.wantWithout(s.expect(0, "pool show -o yaml shop", "shop:v1"), "database")
		s.wantWithout(s.expect(0, "pool show -o yaml jobs"), "database")
	})
}

func TestRollbackOfSourceKeepsAccessOfLinkedPool(t *testing.T) {
	pools := shop("min: 1") + jobs("min: 0")
	tagged := strings.Replace(pools, "is-jobs", "is-jobs, database", 1)
	for name, tc := range map[string]struct {
		rollBack func(site)
		wantTag  bool
	}{
		"automatic": {rollBack: func(s site) {
			s.script("shop", "v2", failsAll)
			s.expect(0, "deploy shop shop:v2 --no-wait")
			time.Sleep(time.Second)
			s.expect(0, "apply --no-wait -f "+s.file("pools:\n"+jobs("min: 0")))
			s.expect(5, "rollout status shop --follow --generation 2")
		}},
		"by request": {rollBack: func(s site) {
			s.expect(0, "deploy shop shop:v2")
			s.expect(0, "apply -f "+s.file("pools:\n"+jobs("min: 0")))
			s.expect(0, "rollback shop")
		}},
		"part of the failed release": {wantTag: true, rollBack: func(s site) {
			s.script("shop", "v2", failsAll)
			s.expect(5, "apply -f "+s.file("pools:\n"+strings.Replace(pools, "shop:v1", "shop:v2", 1)))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, tagged, func(s site) {
				tc.rollBack(s)
				time.Sleep(5 * time.Second)
				if got := strings.Contains(s.expect(0, "pool show -o yaml jobs"), "database"); got != tc.wantTag {
					s.t.Errorf("jobs has the tag: got %t, want %t", got, tc.wantTag)
				}
			})
		})
	}
}

func TestRollbackToOlderReleaseKeepsUnfinishedChangeOfAccess(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		token := filepath.Join(s.t.TempDir(), "token")
		s.expect(0, "token create --name ci --role operator --output-file "+token)
		s.expect(0, "deploy shop shop:v2")
		setTags := func(tags string) {
			s.expect(0, "apply --no-wait -f "+s.file("pools:\n"+strings.NewReplacer("is-shop", tags, "shop:v1", "shop:v2").Replace(shop("min: 1"))))
		}

		setTags("other")
		s.expect(8, "rollback shop --to 1 --token-file "+token, "template.tags")
		s.expect(0, "rollback shop")

		setTags("is-shop, audited")
		s.expect(0, "rollback shop --to 1 --token-file "+token)
		s.expect(0, "pool show -o yaml shop", "audited", "shop:v1")
	})
}
