package cli

import (
	"encoding/json"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/timestamppb"

	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// What is wrong with a call is said in one line that names the word, and the one
// that was probably meant.
func TestUsageNamesWhatWasMeant(t *testing.T) {
	b := newBench(t)
	for args, want := range map[string]string{
		"prnt":                 `unknown command "prnt": did you mean droplet list?`,
		"lst":                  `unknown command "lst": did you mean droplet list?`,
		"xyzzy":                `unknown command "xyzzy"`,
		"help prnt":            `unknown command "prnt": did you mean droplet list?`,
		"help node drian":      `unknown command "node drian": did you mean drain?`,
		"node drian lb1":       `unknown command "node drian": did you mean drain?`,
		"whoami foo":           `whoami takes no argument: foo`,
		"apply a.yml b.yml":    `apply takes only FILE: unexpected b.yml`,
		"apply -f a.yml -f b":  `invalid argument "b" for "-f, --file" flag: already set to a.yml: pass one file, or combine both with a --- line between them`,
		"rebuild 01JUID":       `rebuild takes no argument: use --uid 01JUID`,
		"print --pol web":      `doproxy print has no flag --pol: did you mean --pool?`,
		"print --sever lb1:1":  `doproxy print has no flag --sever: did you mean --server?`,
		"print --xyzzy":        `doproxy print has no flag --xyzzy`,
		"delete --yes web-3":   `doproxy delete has no flag --yes: it never prompts`,
		"node drain":           "node drain: NODE is missing, as in `doproxy node drain lb-2 --reason \"kernel update\"`",
		"token revoke":         "token revoke: NAME|TOKEN is missing, as in `doproxy token revoke ci`",
		"pools get":            "pools get: POOL is missing, as in `doproxy pools get POOL`",
		"pools delete a b":     "pools delete takes only POOL: unexpected b",
		"failover":             "failover: ADDRESS is missing, as in `doproxy failover 45.55.96.47`",
		"cluster join":         "cluster join: TOKEN is missing, as in `doproxy cluster join - < token`",
		"print --pool wbe":     `print: there is no pool "wbe": did you mean web?`,
		"create --pool wbe":    `create in wbe: there is no pool "wbe": did you mean web?`,
		"scale wbe=3":          `scale wbe: there is no pool "wbe": did you mean web?`,
		"scale xyzzy=3":        `scale xyzzy: there is no pool "xyzzy"; available: web`,
		"delete auto-ngnix-1":  `delete auto-ngnix-1: there is no droplet "auto-ngnix-1": did you mean auto-nginx-1?`,
		"node undrain lb22222": `node undrain lb22222: there is no node "lb22222"; available: lb1, lb2 and lb3`,
	} {
		got := b.run(strings.Fields(args)...)
		first, _, _ := strings.Cut(got.err, "\n")
		if first != "doproxy: "+want || got.exit != ExitUsage && got.exit != ExitNotFound {
			t.Errorf("doproxy %s: exit %d\n got %s\nwant doproxy: %s", args, got.exit, first, want)
		}
		asJSON := b.run(append(strings.Fields(args), "-o", "json")...)
		var out struct{ Error struct{ Message string } }
		if err := json.Unmarshal([]byte(asJSON.err), &out); err != nil || !strings.HasSuffix(want, out.Error.Message) || asJSON.exit != got.exit {
			t.Errorf("doproxy %s -o json: exit %d, %v: %s", args, asJSON.exit, err, asJSON.err)
		}
	}
}

func TestVersion(t *testing.T) {
	b := newBench(t)
	b.want(0, "client: 1.2.3\nserver: 1.0.0 (lb2, lb1, lb3)\n", "", "version")
	b.fake.nodes[2].Version = "1.1.0"
	b.want(0, "client: 1.2.3\nserver: 1.0.0 (lb2, lb1)\nserver: 1.1.0 (lb3)\n", "", "version")
	b.want(0, "client: 1.2.3\n", "", "version", "--client", "--server", "unix:///none")
	if got := b.run("version", "--server", "unix:///none"); got.exit != ExitUnavailable || got.out != "client: 1.2.3\n" {
		t.Errorf("exit %d, %q", got.exit, got.out)
	}
	var out struct {
		Client string
		Nodes  []struct{ Node, Version string }
	}
	if err := json.Unmarshal([]byte(b.run("version", "-o", "json").out), &out); err != nil || out.Client != "1.2.3" || len(out.Nodes) != 3 || out.Nodes[0] != (struct{ Node, Version string }{"lb2", "1.0.0"}) {
		t.Errorf("%v: %+v", err, out)
	}
}

// The status says once that a pool is paused, below the pools.
func TestStatusOfAPausedPool(t *testing.T) {
	b := newBench(t)
	b.width = 200
	b.fake.pools[0].Pause = &doproxyv1.Pause{Reason: "database upgrade"}
	if got := b.run("status"); strings.Count(got.out, "doproxy resume web") != 1 || !strings.Contains(got.out, "(database upgrade)") {
		t.Errorf("status gave\n%s", got.out)
	}
}

// The condition of a stopped pool does not hide that the pool is paused as well.
func TestStatusOfAPoolPausedAndStopped(t *testing.T) {
	b := newBench(t)
	b.width = 200
	b.fake.pools[0].Pause = &doproxyv1.Pause{Reason: "database upgrade"}
	b.fake.pools[0].CreateBackoff = &doproxyv1.CreateBackoff{StopTime: timestamppb.New(epoch), Failures: 10, Message: "10 failures in a row"}
	if got := b.run("status"); strings.Count(got.out, "10 failures in a row") != 1 || !strings.Contains(got.out, "(database upgrade)") {
		t.Errorf("status gave\n%s", got.out)
	}
}
