package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/render"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// outageStatus has some pools, an outage with some symptoms, and some warnings.
func outageStatus(t *testing.T, pools, symptoms, warnings int) *pb.GetStatusResponse {
	t.Helper()
	res, err := nightmare().GetStatus(t.Context(), &pb.GetStatusRequest{Events: 10})
	if err != nil {
		t.Fatal(err)
	}
	for i := range pools {
		res.Pools = append(res.Pools, &pb.Pool{Name: fmt.Sprint("pools/other-", i)})
	}

	words := strings.Repeat(" word", 30)
	outage := &pb.Problem{Log: strings.Fields(words),
		Condition: &pb.Condition{Pool: "pools/web", Severity: pb.Severity_SEVERITY_CRITICAL, Message: "outage" + words, Fix: "run the-fix"}}
	for i := range symptoms {
		outage.Related = append(outage.Related, &pb.Condition{Message: fmt.Sprint("symptom ", i, words)})
	}
	problems := []*pb.Problem{outage}
	for i := range warnings {
		problems = append(problems, &pb.Problem{Condition: &pb.Condition{Message: "lesser" + words, Fix: fmt.Sprint("wait ", i)}})
	}
	res.Health = &pb.Health{State: pb.Health_STATE_CRITICAL, Diagnosis: &pb.Diagnosis{Problems: problems}}
	return res
}

func TestWorstProblemStaysOnTheScreen(t *testing.T) {
	const rows = 23 // and the prompt
	for _, c := range []struct{ pools, symptoms, warnings int }{{0, 0, 0}, {3, 0, 0}, {3, 2, 3}, {3, 12, 0}, {30, 0, 0}, {30, 12, 30}} {
		res := outageStatus(t, c.pools, c.symptoms, c.warnings)
		status := func(height int) render.Status {
			return render.NewStatus(output.Style{Terminal: true, Brief: true, Width: 80, Height: height}, epoch, res, nil)
		}
		views := map[string][]string{"status": status(24).Summary(), "unknown height": status(0).Summary(), "follow": status(24).Screen()}

		for name, lines := range views {
			screen := strings.Join(lines[max(0, len(lines)-rows):], "\n")
			for _, want := range []string{"web: outage", "run the-fix"} {
				if !strings.Contains(screen, want) {
					t.Errorf("%s with %+v: got\n%s\nwant %q", name, c, screen, want)
				}
			}
		}
		all := strings.Join(views["status"], "\n")
		for text, want := range map[string]int{"lesser": c.warnings, "\nother-": c.pools} {
			if got := strings.Count(all, text); got != want {
				t.Errorf("%+v: got %q %d times, want %d", c, text, got, want)
			}
		}
	}
}

func TestPipedProblemsHaveTheirSeverity(t *testing.T) {
	for severity, want := range map[pb.Severity]string{
		pb.Severity_SEVERITY_CRITICAL: "\nwarning: critical: web: requests fail\n  roll back\n",
		pb.Severity_SEVERITY_WARNING:  "\nwarning: web: requests fail\n  roll back\n",
		pb.Severity_SEVERITY_INFO:     "\nwarning: info: web: requests fail\n  roll back\n",
	} {
		b := newBench(t)
		problem := &pb.Problem{Condition: &pb.Condition{Pool: "pools/web", Severity: severity, Message: "requests fail", Fix: "roll back"}}
		b.fake.pools[0].Diagnosis = &pb.Diagnosis{Problems: []*pb.Problem{problem}}

		if got := b.run("status", "web").out; !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", severity, got, want)
		}
	}
}

func TestHelpForOperatorsOnCall(t *testing.T) {
	for _, c := range []struct {
		line string
		exit int
		want string
	}{
		{"alerts", ExitOK, "incidents: critical"},
		{"help alerting", ExitOK, "doproxy silence web"},
		{"help configuration", ExitOK, "doproxy help max_body_mib"},
		{"help max_body_mib", ExitOK, "backend.max_body_mib\n  Maximum request body size in MiB."},
		{"help max_body_mib", ExitOK, "  Values: 1 to 1000000, or 0 for no limit\n  Default: no limit\n  A change: reconfigures HAProxy\n"},
		{"help max_body_mib", ExitOK, "backend.rules[].max_body_mib\n"},
		{"help backend.rules.max_body_mib", ExitOK, "backend.rules[].max_body_mib\n"},
		{"help pools[0].max", ExitOK, "Maximum desired droplet count."},
		{"help rate_limit", ExitOK, "backend.rate_limit.period\n"},
		{"help haproxy.log_level", ExitOK, "haproxy.log_level\n"},
		{"help rollout", ExitOK, "Usage:"},
		{"help max_body_mb", ExitUsage, "did you mean max_body_mib?"},
		{"help body_mib", ExitUsage, "`doproxy help configuration`"},
		{"help statsu", ExitUsage, "did you mean status?"},
		{"scale web --max 8", ExitUsage, "run `doproxy pool show POOL -o yaml > pool.yml`, edit max, and run `doproxy apply pool.yml`"},
		{"scale web --min=1", ExitUsage, "edit min"},
	} {
		got := newBench(t).run(strings.Fields(c.line)...)
		if got.exit != c.exit || !strings.Contains(got.out+got.err, c.want) {
			t.Errorf("doproxy %s: got %+v, want exit code %d and %q", c.line, got, c.exit, c.want)
		}
	}
}
