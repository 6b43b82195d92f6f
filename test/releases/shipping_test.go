package releases_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/container/registry/registrysim"
	"github.com/doproxy/doproxy/inventory"
)

// stage returns a web pool of one droplet with the keys of its container.
func stage(name, container string) string {
	return fmt.Sprintf("- {name: %s, min: 1, backend: {hosts: [%[1]s.test], health_path: /health}, template: {tags: [is-%[1]s], container: {%s}}}\n", name, container)
}

func (s site) containerOf(pool string) *inventory.Container {
	return s.State().Pools.Get(pool).Template.Container
}

// wantRelease checks the stored image of a pool, and the number of its generation.
func (s site) wantRelease(pool, image string, generation int64) {
	s.t.Helper()
	st := s.State()
	if got := s.containerOf(pool).Image; got != image {
		s.t.Errorf("pool %s has the image %s, want %s", pool, got, image)
	}
	if got := inventory.CurrentGeneration(st, st.Pools.Get(pool)); got != generation {
		s.t.Errorf("pool %s has generation %d, want %d", pool, got, generation)
	}
}

func (s site) migratedImages() (images []string) {
	for _, run := range s.ReleaseRuns() {
		images = append(images, run.Image)
	}
	return images
}

//test:tier core
func TestFileAndImageAreOneRelease(t *testing.T) {
	run(t, stage("shop", "image: 'shop:v1'")+jobs("min: 1"), func(s site) {
		s.script("shop", "v1", failsMigration)
		ci := s.as("--name ci --role operator --pool shop --pool jobs --allow-apply")
		apply := s.applying(stage("shop", "image: 'shop:edited', release_command: [migrate], env: {A: b}")+jobs("min: 1")) + ci

		s.expect(0, apply+" --image shop=shop:v2 --dry-run -o json", `"shop:v2"`)
		s.wantRelease("shop", "shop:v1", 1)

		for range 2 {
			s.wantNone(s.expect(0, apply+" --image shop=shop:v2"), "arning", "keeping")
		}
		s.expect(0, apply, "keeping shop:v2")
		s.wantRelease("shop", "shop:v2", 2)
		s.wantRelease("jobs", "shop:v2", 2)
		s.wantList("migrations", s.migratedImages(), "shop:v2")
		if got := s.State().Pools.Get("shop").SetBy.Image; got != "token:ci" {
			s.t.Errorf("the image was set by %q, want token:ci", got)
		}

		moved := s.Registry.Push("shop:v2", registrysim.Image{Build: 2})
		s.expect(0, apply+" --image shop=shop:v2 --no-wait")
		if got := s.containerOf("shop").Digest; got != moved {
			s.t.Errorf("got the digest %s, want the tag's new one %s", got, moved)
		}
	})
}

func TestFailedCommitBlocksNoLaterOne(t *testing.T) {
	for name, tc := range map[string]struct {
		v2   dosim.Behaviour
		exit int
	}{"migration": {failsMigration, 4}, "rolled back": {failsAll, 5}} {
		t.Run(name, func(t *testing.T) {
			run(t, shop("min: 1"), func(s site) {
				s.script("shop", "v2", tc.v2)
				s.expect(tc.exit, s.applying(shop("min: 1"))+" --image shop=shop:v2")
				s.expect(tc.exit, s.applying(shop("min: 1, max: 7"))+" --image shop=shop:v2")
				s.expect(0, s.applying(shop("min: 1, max: 8"))+" --image shop=shop:v3")
				s.awaitVersions("v3")
			})
		})
	}
}

func TestRepeatedFileAndImageStayFailed(t *testing.T) {
	t.Run("release", func(t *testing.T) {
		run(t, shop("min: 1"), func(s site) {
			defer s.startRequests("shop")()
			s.script("shop", "v1", failsAll)
			time.Sleep(2 * time.Minute)
			s.expect(0, s.applying(shop("min: 1")), "already failing")
			s.expect(4, s.applying(shop("min: 1"))+" --image shop=shop:v1", "failing")
		})
	})
	t.Run("check", func(t *testing.T) {
		runWithHomeOnly(t, func(s site) {
			for range 2 {
				s.expect(4, s.applying(checking("/orders"))+" --image shop=shop:v1", "fails a declared check")
			}
		})
	})
}

func TestFileWithoutAnImageLine(t *testing.T) {
	run(t, shop("min: 0"), func(s site) {
		s.Registry.SetPassword("registry.test", "a-password")
		apply := s.applying(stage("blog", "registry: {username: ci, password: a-password}"))

		s.expect(2, apply, "template.container.image", "--image blog=IMAGE")
		s.expect(0, apply+" --image blog=registry.test/blog:v1")
		s.expect(0, apply, "keeping registry.test/blog:v1")
		s.expect(0, s.applying(stage("blog", ""))+" --image blog=registry.test/blog:v1")
		s.wantRelease("blog", "registry.test/blog:v1", 1)
	})
}

func TestFileWithAnImageIsScreenedAsAFile(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		s.expect(0, s.setSecret("rotated"))
		s.expect(0, s.applySecret("original")+" --image shop=shop:v2", "ignoring the file's DB")
		s.wantSecret("rotated")

		ci := s.as("--name ci --role operator --pool shop --allow-apply")
		s.expect(8, s.applying(strings.Replace(shop("min: 1"), "shop.test", "other.test", 1))+" --image shop=shop:v3"+ci, "backend.hosts")
	})
}

func TestInvalidImageRequestsChangeNothing(t *testing.T) {
	const plain = "- {name: plain, min: 0, backend: {hosts: [plain.test]}, template: {image: debian-13-x64, size: s-1vcpu-1gb, region: nyc3}}\n"
	run(t, shop("min: 0")+jobs("min: 0")+plain, func(s site) {
		apply := s.applying(shop("min: 0, max: 7")+jobs("min: 0")+plain) + " --image "
		for command, parts := range map[string][]string{
			apply + "shop:v2":                           {`--image "shop:v2"`, "POOL=IMAGE"},
			apply + "shop=":                             {`--image "shop="`, "POOL=IMAGE"},
			apply + "shop=@":                            {`--image "shop=@"`, "POOL=@OTHER"},
			apply + "shop=Shop:v2":                      {"Shop:v2", "lowercase"},
			apply + "web=shop:v2":                       {`no pool "web"`},
			apply + "shop=shop:v2 --image shop=shop:v3": {"shop=shop:v3", "remove one"},
			apply + "jobs=shop:v2":                      {"jobs", "shop:v2", "set the image of that pool"},
			apply + "plain=shop:v2":                     {"plain", "shop:v2", "add template.container"},
			apply + "shop=@shop":                        {"must name another pool"},
			apply + "shop=@plain":                       {"has no container image"},
			apply + "shop=@jobs":                        {"is a linked pool"},
			"deploy shop shop:v2 --from plain":          {"omit one"},
		} {
			s.expect(2, command, parts...)
		}
		s.expect(3, "deploy shop --from absent", "absent")
		s.wantRelease("shop", "shop:v1", 1)
		if got := s.State().Pools.Get("shop").Max; got == 7 {
			s.t.Errorf("got the file's max %d, want the previous one", got)
		}
	})
}

//test:tier core
func TestPromotionDeploysTheDigestAndNothingElse(t *testing.T) {
	staging := stage("staging", "image: 'shop:v2', env: {MODE: test}, secrets: {DB: of-staging}, registry: {username: ci, password: a-password}")
	run(t, shop("min: 1")+staging, func(s site) {
		want := s.containerOf("staging").Digest
		s.Registry.Push("shop:v2", registrysim.Image{Build: 2})

		outsider := s.as("--name outsider --role operator --pool shop --allow-apply")
		existing := s.expect(8, "deploy shop --from staging"+outsider, "--pool for both")
		absent := s.expect(8, "deploy shop --from missing"+outsider)
		if want := strings.ReplaceAll(absent, "missing", "staging"); existing != want {
			s.t.Errorf("got %q for a pool that exists, want %q", existing, want)
		}
		s.expect(2, s.applying(shop("min: 1")+staging)+" --image staging=shop:v3 --image shop=@staging", "second command")

		ci := s.as("--name ci --role operator --pool shop --pool staging --allow-apply")
		s.expect(0, "deploy shop --from staging"+ci)
		s.expect(0, s.applying(shop("min: 1"))+" --image shop=@staging"+ci)
		s.expect(0, s.applying(shop("min: 1")), "keeping shop:v2")

		s.wantRelease("shop", "shop:v2", 2)
		s.wantSecret("original")
		c := s.containerOf("shop")
		if c.Digest != want {
			s.t.Errorf("got the digest %s, want %s", c.Digest, want)
		}
		if c.Registry != nil || len(c.Env) > 0 {
			s.t.Errorf("got the credentials %v and the variables %v, want none", c.Registry, c.Env)
		}
	})
}

func TestOnlyADeployThatServesIsPromoted(t *testing.T) {
	setSecret := func(s site) { s.expect(0, "secret set staging -f "+s.file("DB=another")) }
	deploy := func(b dosim.Behaviour, exit int) func(site) {
		return func(s site) {
			s.script("staging", "v2", b)
			s.expect(exit, "deploy staging shop:v2")
		}
	}
	command := func(line string) func(site) { return func(s site) { s.expect(0, line) } }
	breakLater := func(s site) {
		s.t.Cleanup(s.startRequests("staging"))
		s.script("staging", "v0", failsAll)
		time.Sleep(2 * time.Minute)
	}

	for name, tc := range map[string]struct {
		steps []func(site)
		want  string
	}{
		"in progress":           {[]func(site){command("deploy staging shop:v2 --no-wait")}, "has not finished"},
		"automatic rollback":    {[]func(site){deploy(failsAll, 5)}, "was rolled back"},
		"rollback, then secret": {[]func(site){deploy(works, 0), command("rollback staging"), setSecret}, "was rolled back"},
		"migration":             {[]func(site){deploy(failsMigration, 4)}, "has failed"},
		"failure, then secret":  {[]func(site){deploy(failsMigration, 4), setSecret}, "was rolled back"},
		"failing":               {[]func(site){breakLater}, "is failing"},
		"at zero":               {[]func(site){command("scale staging=0")}, "has no droplets"},
	} {
		t.Run(name, func(t *testing.T) {
			staging := strings.Replace(stage("staging", "image: 'shop:v0', release_command: [migrate]"), "min: 1", "min: 0, desired: 1", 1)
			run(t, shop("min: 0")+staging, func(s site) {
				for _, step := range tc.steps {
					step(s)
				}
				s.expect(4, "deploy shop --from staging", tc.want)
				s.expect(4, s.applying(shop("min: 0"))+" --image shop=@staging", tc.want)
				s.wantRelease("shop", "shop:v1", 1)

				s.expect(0, s.applying(staging)+" --image staging=shop:v3")
				s.expect(0, "deploy shop --from staging --no-wait")
				s.wantRelease("shop", "shop:v3", 2)
			})
		})
	}
}
