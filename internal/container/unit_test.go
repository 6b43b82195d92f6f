package container_test

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/doproxy/doproxy/internal/container"
	"github.com/doproxy/doproxy/internal/container/unit"
)

const awkwardText = " a,b 'c' \"d\" $(e) `f` $PORT %h {{ g }} \\n é\r\n#cloud-config\n"

//test:tier full (slow)
func TestUnitExplainsAndRetriesItsBoot(t *testing.T) {
	t.Parallel()
	d := newDroplet(t, unit.Config{
		Username: "ci", Password: "hunter22", Port: 3000, Env: map[string]string{"A": awkwardText, "B": "overridden"},
		Secrets: map[string]string{"B": awkwardText}, Command: shell(`printf %s "$PORT$A$B$0" >seen; echo up; sleep 600`, awkwardText),
	})
	d.write("meminfo", "MemTotal: 470000 kB\nSwapTotal: 0 kB\n")
	d.write("cloud-init.log", "cloud-init ran\n")
	d.write("fail-apt-get", "E: Could not get lock\n")
	d.write("fail-pull", "hunter22 is wrong")
	d.boot()
	if s := d.awaitState(unit.Failed); s.Message != "cannot install podman: E: Could not get lock" {
		t.Errorf("status %+v", s)
	}
	d.awaitLine(unit.BootLog, "cloud-init ran")
	d.remove("fail-apt-get")
	d.await(func(s unit.Status) bool {
		return s.State == unit.Failed && s.Message == "cannot pull shop:v1: *** is wrong"
	})
	d.remove("fail-pull")
	d.awaitLine(unit.AppLog, "up")
	if got := d.read("seen"); got != "3000"+strings.Repeat(awkwardText, 3) {
		t.Errorf("the application got %q", got)
	}
	if got := d.read("pulled"); got != `{"auths": {"registry.example.com": {"auth": "Y2k6aHVudGVyMjI="}}}` {
		t.Errorf("pulled with %s", got)
	}
	if !strings.HasPrefix(d.read("calls"), "fallocate\nmkswap\nswapon\n") {
		t.Error("a 512 MB droplet got no swap before apt ran")
	}

	// A reboot needs neither apt nor the registry.
	d.write("fail-apt-get", "")
	d.write("fail-pull", "")
	d.boot()
	d.awaitLine(unit.AppLog, "up")
}

func TestUnitRunsNothingUnlessMetadataIsBlocked(t *testing.T) {
	t.Parallel()
	d := newDroplet(t, unit.Config{Wait: true, Command: shell("sleep 600"), ReleaseCommand: shell(":"), ReleaseSeconds: 600})
	d.boot()
	d.awaitState(unit.Waiting)
	d.write("fail-nft", "no netfilter")
	d.do(unit.RunRelease)
	d.await(func(s unit.Status) bool { return s.Release.State == unit.ReleaseFailed })
	d.do(unit.StartApp)
	d.awaitState(unit.Failed)
	d.boot()
	d.awaitState(unit.Failed)
	if strings.Contains(d.read("calls"), "create") {
		t.Error("a container was created")
	}
	d.remove("fail-nft")
	d.awaitState(unit.Running)
}

// The end-to-end test of containers shows the rule's effect.
func TestUnitKeepsOtherUsersFromMetadata(t *testing.T) {
	t.Parallel()
	d := newDroplet(t, unit.Config{Wait: true})
	d.boot()
	d.awaitState(unit.Waiting)

	const rule = `ip daddr 127.0.0.1 meta skuid != {0, "do-agent"} reject`
	if got := d.read("run/rules.nft"); !strings.Contains(got, rule) {
		t.Errorf("got the rules\n%s\nwant %s", got, rule)
	}
	if before, _, _ := strings.Cut(d.read("calls"), "nft"); !strings.Contains(before, "useradd") {
		t.Errorf("got the calls %q before nft, want useradd, because nft rejects an unknown user", before)
	}
}

func TestUnitRunsReleaseCommandOnce(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		script  string
		seconds int
		want    unit.ReleaseStatus
	}{
		"success": {":", 600, unit.ReleaseStatus{State: unit.ReleaseSucceeded}},
		"failure": {"exit 3", 600, unit.ReleaseStatus{State: unit.ReleaseFailed, ExitCode: 3}},
		"timeout": {"exec sleep 600", 1, unit.ReleaseStatus{State: unit.ReleaseFailed, ExitCode: 137, TimedOut: true}},
		"reboot":  {"echo migrating; sleep 600", 600, unit.ReleaseStatus{State: unit.ReleaseUnknown}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDroplet(t, unit.Config{Wait: true, ReleaseID: "r1", ReleaseCommand: shell(test.script), ReleaseSeconds: test.seconds})
			d.write("fail-pull", "")
			d.boot()
			d.awaitState(unit.Failed)
			if _, err := d.client.Do(t.Context(), d.target, unit.RunRelease); !errors.Is(err, container.ErrNotWaiting) {
				t.Errorf("before the pull: %v", err)
			}
			d.remove("fail-pull")
			d.awaitState(unit.Waiting)
			d.do(unit.RunRelease)
			d.do(unit.RunRelease)
			if test.want.State == unit.ReleaseUnknown {
				d.awaitLine(unit.AppLog, "migrating")
			} else {
				d.await(func(s unit.Status) bool { return s.Release == test.want })
			}
			d.boot()
			d.awaitState(unit.Waiting)
			if s, runs := d.do(unit.RunRelease), strings.Count(d.read("calls"), "start"); s.Release != test.want || s.ReleaseID != "r1" || runs != 1 {
				t.Errorf("after a reboot: %+v, %d runs", s, runs)
			}
		})
	}
}

func TestUnitRestartsAndStops(t *testing.T) {
	t.Parallel()
	d := newDroplet(t, unit.Config{Command: shell(`[ -e fixed ] || exit 7; trap 'echo finishing' TERM; echo up; await finished`)})
	d.boot()
	d.await(func(s unit.Status) bool { return s.Restarts >= 3 && s.ExitCode == 7 })
	d.write("fixed", "")
	d.awaitLine(unit.AppLog, "up")

	stranger := container.Target{Address: d.target.Address, Token: "another"}
	_, logErr := d.client.Tail(t.Context(), stranger, unit.AppLog, 1)
	_, stopErr := d.client.Do(t.Context(), stranger, unit.StopApp)
	if !errors.Is(logErr, container.ErrUnauthorized) || !errors.Is(stopErr, container.ErrUnauthorized) {
		t.Errorf("with a wrong token: %v, %v", logErr, stopErr)
	}
	before := d.await(func(s unit.Status) bool { return s.State == unit.Running && d.isHealthy() })

	d.do(unit.StopApp)
	d.awaitLine(unit.AppLog, "finishing")
	if s := d.do(unit.StopApp); s.State != unit.Stopping || !d.isHealthy() {
		t.Errorf("a stopping application is unhealthy or %s", s.State)
	}
	d.write("finished", "")
	if s := d.awaitState(unit.Stopped); s.Restarts != before.Restarts || d.isHealthy() {
		t.Errorf("a stopped application is healthy or counts as crashed: %+v", s)
	}
	d.awaitLine(unit.AppLog, "finishing") // a kept droplet's log stays readable
	d.remove("finished")
	d.boot()
	d.awaitState(unit.Stopped)
	d.do(unit.StartApp)
	d.awaitLine(unit.AppLog, "up")

	// A shutdown stops the application only until the next boot.
	d.check(d.process.Process.Signal(syscall.SIGTERM))
	d.awaitLine(unit.AppLog, "finishing")
	d.boot()
	d.awaitLine(unit.AppLog, "up")
}

func TestUnitKillsOnlyAfterStop(t *testing.T) {
	t.Parallel()
	d := newDroplet(t, unit.Config{Command: shell(`run=$(cat round); trap "echo ignored $run" TERM; echo up $run; await never`)})
	d.write("round", "1")
	d.boot()
	for _, round := range []string{"1", "2"} {
		d.awaitLine(unit.AppLog, "up "+round)
		if s := d.do(unit.KillApp); s.State != unit.Running || s.Restarts != 0 || s.Version != unit.Version {
			t.Fatalf("status %+v", s)
		}
		d.do(unit.StopApp)
		d.awaitLine(unit.AppLog, "ignored "+round)
		d.write("round", "2")
		if s := d.do(unit.StartApp); s.State != unit.Stopping {
			t.Fatalf("an application that has not exited is %s", s.State)
		}
		d.do(unit.KillApp)
	}
}

func TestUnitMasksSecrets(t *testing.T) {
	t.Parallel()
	d := newDroplet(t, unit.Config{Command: shell("cat output; sleep 600"), Secrets: map[string]string{
		"URL": "postgres://app:p%40ssword@db/shop", "KEY": "first line\r\nsecond line\n", "A": "abcdef", "B": "defghi", "Q": `a"b&c d`,
		"SHORT": "1", "EMPTY": "",
	}})
	long := strings.Repeat("x", 8<<10-3)
	var output, want []string
	for _, line := range [][2]string{
		{"to postgres://app:p%40ssword@db/shop: 1 error", "to ***: 1 error"},
		{"password=p@ssword", "password=***"},
		{"second line", "***"},
		{"<abcdefghi>", "<***>"},
		{`a\"b&c d, a\"b\u0026c d, a%22b%26c+d, YSJiJmMgZA==`, "***, ***, ***, ***"},
		{"\x1b[31mabc\x1b[0mdef\x07 \xff", "*** \ufffd"},
		{long + strings.Repeat("abcdef", 100_000), long + "***..."},
		{"end", "end"},
	} {
		output, want = append(output, line[0]), append(want, line[1])
	}
	d.write("output", strings.Join(output, "\n")+"\n")
	d.boot()
	if got := d.awaitLine(unit.AppLog, "end").Texts(); !slices.Equal(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}
}

//test:tier full (slow)
func TestUnitBoundsAndPagesLogs(t *testing.T) {
	t.Parallel()
	const lines = 30_000
	d := newDroplet(t, unit.Config{Command: shell("echo up; await go; seq $0; sleep 600", strconv.Itoa(lines))})
	d.boot()
	page := d.awaitLine(unit.AppLog, "up")
	d.write("go", "")
	d.awaitLine(unit.AppLog, strconv.Itoa(lines))
	var err error
	for seen := 0; seen < lines; seen += page.Dropped + len(page.Lines) {
		page, err = d.client.After(t.Context(), d.target, unit.AppLog, page.Cursor)
		d.check(err)
		if (page.Dropped > 0) != (seen == 0) || len(page.Lines) > unit.MaxLines || page.Lines[0].Text != strconv.Itoa(seen+page.Dropped+1) {
			t.Fatalf("after line %d: %d dropped, then %d from %v", seen, page.Dropped, len(page.Lines), page.Lines[0])
		}
	}
	d.remove("go")
	d.boot()
	d.awaitLine(unit.AppLog, "up")
	if page, err = d.client.After(t.Context(), d.target, unit.AppLog, page.Cursor); !slices.Equal(page.Texts(), []string{"up"}) {
		t.Errorf("a cursor from before a reboot returns %v, %v", page, err)
	}
}
