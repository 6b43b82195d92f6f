package cli

import (
	"context"
	"fmt"
	"strings"
	"testing"

	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// TestSpellingsAgree checks that the command lines of a row send the same requests and print the same result.
func TestSpellingsAgree(t *testing.T) {
	const once = " --no-wait --request-id 1"
	for _, row := range [][]string{
		{"print", "list", "droplet list", "droplets", "ls", "droplet ls"},
		{"print --pool web", "print web", "droplet list web", "droplets list --pool web"},
		{"create --pool web -n 2" + once, "droplet create web -n 2" + once},
		{"delete auto-nginx-1" + once, "droplet delete auto-nginx-1" + once},
		{"delete auto-nginx-1 --dry-run" + once, "droplet delete auto-nginx-1 --dry-run" + once},
		{"events --pool web", "events web"},
		{"top web", "top --pool web"},
		{"pause web", "pause --pool web"},
		{"scale web=3" + once, "scale web 3" + once, "scale --pool web 3" + once},
		{"scale web=+1" + once, "scale web +1" + once},
		{"pools", "pools list", "pool list", "pool", "pool ls"},
		{"pool list -o json", "pool list --json", "--json pool list", "pool list -o plain --json"},
		{"rollout restart web" + once, "restart web" + once},
		{"rollout history web", "releases web", "releases --pool web"},
		{"pools get web", "pool show web", "pools show --pool web"},
		{"rollout undo web" + once, "rollout rollback web" + once, "rollback web" + once},
		{"operations", "operation list", "operations list"},
		{"certs", "cert list", "certificates list", "client-cert list"},
		{"cluster members", "cluster", "cluster member list"},
		{"cluster remove lb3 --dry-run", "cluster member delete lb3 --dry-run"},
		{"node forget lb3", "node delete lb3"},
		{"store records", "store list"},
	} {
		var want string
		for i, line := range row {
			b := newBench(t)
			res := b.run(strings.Fields(line)...)
			if res.exit == ExitUsage || len(b.fake.calls) == 0 && res.out == "" {
				t.Errorf("%s did nothing: %+v", line, res)
			}
			got := fmt.Sprintln(res.exit, res.out)
			for _, call := range b.fake.calls {
				got += fmt.Sprintf("%T %[1]v\n", call)
			}
			if i == 0 {
				want = got
			} else if got != want {
				t.Errorf("%s:\n%s\n%s:\n%s", line, got, row[0], want)
			}
		}
	}
}

func TestUnclearPoolChangesNothing(t *testing.T) {
	b := newBench(t)
	for line, want := range map[string]string{
		"pool delete web --pool api":     "both name the pool",
		"droplet create web --pool api":  "both name the pool",
		"logs web --pool api":            "both name the pool",
		"exec web --pool api -- sh":      "specify POOL -- COMMAND",
		"secret delete web A --pool api": "has no flag --pool",
		"exec --pool web sh":             "specify POOL -- COMMAND",
		"deploy --pool web":              "IMAGE is missing",
		"pause --pool=":                  "the value is empty",
		"scale web":                      "the number of droplets is missing",
		"scale web api=3":                "expected POOL N or POOL=N",
		"scale web 3 --pool api":         "expected POOL N or POOL=N",
		"scale web -12":                  "write a decrease as POOL=-12",
	} {
		if got := b.run(strings.Fields(line)...); got.exit != ExitUsage || !strings.Contains(got.err, want) || len(b.fake.calls) > 0 {
			t.Errorf("%s: %+v after %d requests, want %q", line, got, len(b.fake.calls), want)
		}
	}
}

// TestFollowAuditEvents checks that the filters of `events` apply to the stream, and to the stored events that --new skips.
//
//test:race
func TestFollowAuditEvents(t *testing.T) {
	b := newBench(t)
	ctx, cancel := context.WithCancel(t.Context())
	out, exit := &syncBuffer{}, make(chan int, 1)
	go func() { exit <- b.runOn(ctx, out, &syncBuffer{}, "events", "web", "-f", "--new", "--by", "alice") }()
	until(t, func() bool { return len(sent[*doproxyv1.WatchEventsRequest](b.fake)) == 1 })
	for _, who := range []string{"bob", "alice"} {
		b.fake.addEvent(&doproxyv1.Event{Id: who, Type: "audit.call", Message: who, Parameters: map[string]string{"identity": who}})
	}
	until(t, func() bool { return strings.Contains(out.String(), "alice") })
	cancel()
	if code := <-exit; code != 0 || strings.Count(out.String(), "\n") != 1 {
		t.Errorf("exit code %d, want only alice's event:\n%s", code, out)
	}
	for _, f := range []*doproxyv1.EventFilter{
		sent[*doproxyv1.ListEventsRequest](b.fake)[1].GetFilter(), sent[*doproxyv1.WatchEventsRequest](b.fake)[0].GetFilter(),
	} {
		if f.GetPool() != "pools/web" || strings.Join(f.GetTypes(), ",") != "audit" {
			t.Errorf("the filter is %v", f)
		}
	}
}
