package releases_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

// printing returns a behaviour whose container prints a line when it starts.
func printing(b dosim.Behaviour, line string) dosim.Behaviour {
	b.Container.Log = line
	return b
}

// runWithKept gives test a pool whose droplets shop-0, shop-1 and shop-2 have run releases 1, 2 and 3. Only shop-1 is kept.
func runWithKept(t *testing.T, test func(s site)) {
	t.Helper()
	const other = "- {name: other, min: 0, backend: {hosts: [other.test]}, template: {container: {image: 'shop:v1'}}}\n"
	run(t, shop("min: 1")+other, func(s site) {
		for _, version := range []string{"v2", "v3"} {
			s.script("shop", version, printing(works, "this is "+version))
			s.expect(0, "deploy shop shop:"+version)
		}
		s.awaitDeleted("v1")
		if kept := s.State().PoolKept("shop"); len(kept) != 1 || kept[0].Name != "shop-1" {
			s.t.Fatalf("got the kept droplets %v, want shop-1", kept)
		}
		test(s)
	})
}

func (s site) awaitDeleted(version string) {
	s.t.Helper()
	s.Await("the droplets of "+version+" are deleted", func() error {
		all := s.versions(func(dosim.DropletView) bool { return true })
		if strings.Contains(fmt.Sprint(all), version) {
			return fmt.Errorf("%v exist", all)
		}
		return nil
	})
}

func (s site) wantOmitted(command, part string) {
	s.t.Helper()
	if output, _ := s.try(command); strings.Contains(output, part) {
		s.t.Errorf("doproxy %s: want no %q in its output", command, part)
	}
}

func TestAppLogIncludesKeptDroplets(t *testing.T) {
	runWithKept(t, func(s site) {
		s.expect(0, "logs shop --app --since 1h", "this is v2", "this is v3")
		s.expect(0, "logs shop --app --droplet shop-1", "this is v2")
		s.expect(0, "logs --app --droplet shop-1"+s.as("--name shop --role operator --pool shop"), "this is v2")
		s.expect(2, "logs --app --droplet shop-1"+s.as("--name other --role operator --pool other"), "does not exist")
		if output, _ := s.try("logs shop --app -f --timeout 5s"); strings.Count(output, "this is v2") != 1 {
			s.t.Error("--follow: want the kept droplet's line once")
		}

		s.script("shop", "v2", dosim.Behaviour{Container: dosim.ContainerBehaviour{NoUnit: true}})
		s.expect(0, "logs shop --app", "shop-1: status unit at")
		s.expect(1, "logs shop --app --droplet shop-1", "no droplet responded")
	})
}

func TestAppLogOfKeptDropletWithFirstUnit(t *testing.T) {
	runWithKept(t, func(s site) {
		s.script("shop", "v2", dosim.Behaviour{Container: dosim.ContainerBehaviour{FirstUnit: true}})
		s.expect(0, "logs shop --app --droplet shop-1", "this is v2")
	})
}

func TestAppLogOfKeptDropletWithoutContainer(t *testing.T) {
	const template = "template: {image: debian-12-x64, region: nyc3, size: s-1vcpu-1gb}"
	run(t, "- {name: shop, min: 1, backend: {hosts: [shop.test], port: 8080}, "+template+", rollout: {keep_previous: 10m}}\n", func(s site) {
		s.expect(0, "deploy shop shop:v2")
		s.expect(1, "logs shop --app --droplet shop-0", "shop-0: its release has no template.container", "use SSH")
	})
}

func TestAppLogMarksReleases(t *testing.T) {
	runWithKept(t, func(s site) {
		screen := s.Doproxy("logs", "shop", "--app", "-o", "table")
		s.wantMatch("a terminal", screen, `(?s)shop-1 \(release 2\)\S* this is v2.*shop-2 \(release 3\)\S* this is v3`)
		s.wantMatch("JSON", s.Doproxy("logs", "shop", "--app", "-o", "json"), `"generation":"?2"?.*\n.*"generation":"?3`)

		piped, notices, _ := s.Try("logs", "shop", "--app")
		s.wantMatch("a pipe", piped, `^\S+Z shop-1 this is v2\n\S+Z shop-2 this is v3\n$`)
		s.wantMatch("the notices", notices, `release 2: shop-1; release 3: shop-2`)

		s.wantMatch("--release", s.Doproxy("logs", "shop", "--release", "2"), `^\S+Z shop-1 this is v2\n$`)
		s.expect(0, "logs shop --app --release 1", "release 1 has no output")
		s.expect(2, "logs shop --app --release 0", "--release 0")
		s.expect(3, "logs shop --app --release 9", "9")
	})
}

func TestCommandsOnKeptDroplet(t *testing.T) {
	t.Setenv("PATH", "") // no ssh may start
	runWithKept(t, func(s site) {
		s.expect(0, "droplet show shop-1", "shop-1")
		s.expect(3, "droplet show shop-1"+s.as("--name other --role viewer --pool other"))
		s.wantOmitted("ssh shop-1 true", "no load balancer or droplet is named")
		s.expect(3, "ssh shop-0 true", "no load balancer or droplet is named")
		s.expect(2, "exec shop --droplet shop-1 -- true", "is only kept for a rollback")
	})
}

func TestCommandDuringRollbackUsesServingDroplet(t *testing.T) {
	t.Setenv("PATH", "") // no ssh may start
	run(t, shop("min: 1, rollout: {keep_previous: 0s}"), func(s site) {
		s.expect(0, "deploy shop shop:v2")
		s.awaitDeleted("v1")
		s.expect(0, "rollback shop --no-wait")

		output, _ := s.try("exec shop -- true")
		s.wantMatch("exec", output, "running on droplet shop-1 ")
	})
}

var logCommand = regexp.MustCompile("`doproxy (logs [^`]*--release [^`]*)`")

func TestLogOutlivesFailedRelease(t *testing.T) {
	const line = "the last words"
	failsMigration := dosim.Behaviour{Container: dosim.ContainerBehaviour{ReleaseExitCode: 1, ReleaseLog: line}}
	exitsLater := dosim.Behaviour{Container: dosim.ContainerBehaviour{ExitAfter: dosim.Duration(8 * time.Second), LateExitCode: 1}}
	for name, test := range map[string]struct {
		keys string
		v2   dosim.Behaviour
	}{
		"boot":          {"min: 2", crashes},
		"migration":     {"min: 2", failsMigration},
		"later crash":   {"min: 2", exitsLater},
		"check":         {"min: 2, rollout: {checks: [{path: /}]}", failsAll},
		"some requests": {"min: 2, rollout: {max_error_rate: 5%}", dosim.Behaviour{ErrorRate: 0.15}},
		"slow canary":   {withCanary, dosim.Behaviour{Slow: dosim.Duration(800 * time.Millisecond)}},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, shop(test.keys), func(s site) {
				s.script("shop", "v2", printing(test.v2, line))
				clients := s.StartClients("shop")
				output, _ := s.try("deploy shop shop:v2")
				clients.Stop()
				s.awaitDeleted("v2")
				s.expect(0, "logs shop --app", line)

				named := logCommand.FindStringSubmatch(output)
				if named == nil {
					s.t.Fatal("the failure names no command that shows its log")
				}
				s.expect(0, "deploy shop shop:v3 --no-wait")
				s.expect(0, named[1], line)
			})
		})
	}
}

func TestLogOutlivesFailingRelease(t *testing.T) {
	run(t, shop("min: 1, rollout: {keep_previous: 0s, max_error_rate: 60%}"), func(s site) {
		s.script("shop", "v2", printing(dosim.Behaviour{ErrorRate: 0.3}, "the last words"))
		clients := s.StartClients("shop")
		s.expect(4, "deploy shop shop:v2")
		clients.Stop()

		s.expect(0, "deploy shop shop:v3")
		s.awaitDeleted("v2")
		s.expect(0, "logs shop --app --release 2", "the last words", "release 2 failed")
	})
}

func TestStoredLogIsLimitedAndNeedsOnlyOneDroplet(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		s.script("shop", "v2", dosim.Behaviour{Container: dosim.ContainerBehaviour{LogEvery: dosim.Duration(100 * time.Millisecond)}})
		s.expect(0, "deploy shop shop:v2")
		s.check(s.DeleteDroplet(int(s.State().Droplets.Get("shop-2").ID)))
		s.expect(0, "rollback shop")
		s.awaitDeleted("v2")

		if got := strings.Count(s.expect(0, "logs shop --app --release 2"), "\n  | "); got != 50 {
			s.t.Errorf("got %d stored lines, want 50", got)
		}
	})
}

func TestLogOutlivesRollbackByRequest(t *testing.T) {
	run(t, shop("min: 1")+jobs("min: 1"), func(s site) {
		s.script("shop", "v2", printing(works, "words of shop"))
		s.script("jobs", "v2", printing(dosim.Behaviour{Container: onApache}, "words of jobs"))
		s.expect(0, "deploy shop shop:v2")
		s.expect(0, "rollback shop")
		s.awaitDeleted("v2")

		for _, pool := range []string{"shop", "jobs"} {
			s.expect(0, "logs --app "+pool, "words of "+pool, "release 2 was rolled back")
		}
		viewer := s.as("--name shop --role viewer --pool shop")
		for _, command := range []string{"logs shop --app", "releases shop -o json", "status shop -o json", "rollout status shop -o json"} {
			s.wantOmitted(command+viewer, "words of")
		}
	})
}
