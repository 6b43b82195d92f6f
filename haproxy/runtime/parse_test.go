package runtime

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestParseProcesses(t *testing.T) {
	const text = `#<PID>          <type>          <reloads>       <uptime>        <version>
16848           master          3 [failed: 2]   0d00h00m02s     2.6.12-1+deb12u4
# workers
16896           worker          2               0d00h00m01s     2.6.12-1+deb12u4
# old workers
16700           worker          4               0d00h01m01s     2.6.12-1+deb12u4
# programs
`
	p, err := parseProcesses(text)
	if err != nil || p.MasterPID != 16848 || p.WorkerPID != 16896 || p.Reloads != 3 || p.Failed != 2 || len(p.OldWorkers) != 1 {
		t.Fatalf("%+v, %v", p, err)
	}
	// HAProxy 3.1 and later list the worker that serves as an old one after a refused reload.
	const refused = `#<PID>          <type>          <reloads>       <uptime>        <version>
28153           master          5 [failed: 1]   0d00h00m09s     3.4.7-1
# workers
# old workers
28100           worker          3               0d00h02m07s     3.4.7-1
28280           worker          2               0d00h00m07s     3.4.7-1
`
	p, err = parseProcesses(refused)
	if err != nil || p.WorkerPID != 28280 || p.Failed != 1 || !slices.Equal(p.OldWorkers, []int{28100}) {
		t.Fatalf("%+v, %v", p, err)
	}
	for _, bad := range []string{"", "Permission denied\n", "x y z\n"} {
		if _, err := parseProcesses(bad); err == nil {
			t.Errorf("%q was taken for an answer", bad)
		}
	}
}

// statsColumns are those that a StatsReader reads, with one that it does not know.
const statsColumns = "# pxname,svname,novel,qcur,scur,stot,econ,eresp,wretr,wredis,status,act,bck,type,check_status,check_code,check_duration,hrsp_5xx,rtime,mode,uweight,\n"

func TestStatsReader(t *testing.T) {
	const text = statsColumns + `web,www-1,"a ""b"", c",3,7,90,1,2,3,4,UP,1,0,2,* L7OK,200,12,5,35,http,100,
web,"www-2",,,0,,,,,,DOWN 1/2,1,0,2,L7STS,503,,,,http,0,
doproxy,FRONTEND,,,7,900,,,,,OPEN,,,0,,,,3,,http,,
web,BACKEND,,2,5,810,4,,3,4,UP,5,1,1,,,,6,35,http,500,
smtp,BACKEND,,1,5,810,4,,,,UP,1,0,1,,,,,35,tcp,100,
`
	want := []Row{
		{Kind: ServerRow, Proxy: "web", Name: "www-1", Key: "web/www-1", Status: "UP", Check: "L7OK", CheckTime: 12 * time.Millisecond,
			Sessions: 7, Queue: 3, Weight: 100, Usable: 1,
			Totals: Totals{Requests: 90, ServerErrors: 5, ConnectErrors: 8, ResponseErrors: 2, ResponseTime: 35 * time.Millisecond}},
		{Kind: ServerRow, Proxy: "web", Name: "www-2", Key: "web/www-2", Status: "DOWN 1/2", Check: "L7STS/503", Usable: 1},
		{Kind: FrontendRow, Proxy: "doproxy", Name: "FRONTEND", Key: "doproxy/FRONTEND", Status: "OPEN", Sessions: 7,
			Totals: Totals{Requests: 900, ServerErrors: 3}},
		{Kind: BackendRow, Proxy: "web", Name: "BACKEND", Key: "web/BACKEND", Status: "UP", Sessions: 5, Queue: 2, Weight: 500, Usable: 6,
			Totals: Totals{Requests: 810, ServerErrors: 6, ConnectErrors: 4, ResponseTime: 35 * time.Millisecond}},
		{Kind: BackendRow, Proxy: "smtp", Name: "BACKEND", Key: "smtp/BACKEND", Status: "UP", Sessions: 5, Queue: 1, Weight: 100, Usable: 1,
			Totals: Totals{ConnectErrors: 4}}, // connections of TCP are no requests
	}
	var r StatsReader
	var got []Row
	if err := r.Read([]byte(text), func(row *Row) { got = append(got, *row) }); err != nil || !slices.Equal(got, want) {
		t.Errorf("%+v, %v; want %+v", got, err, want)
	}
	for _, bad := range []string{"Permission denied\n", "Can't find proxy.\n", "# pxname,svname,scur\nweb,BACKEND,1\n"} {
		if err := r.Read([]byte(bad), func(row *Row) { t.Errorf("%q gave %+v", bad, row) }); err == nil {
			t.Errorf("%q was taken for figures", bad)
		}
	}
}

func TestStatsReaderKeepsTheLastCheck(t *testing.T) {
	var r StatsReader
	for _, step := range []struct{ columns, want string }{
		{"* L7STS,0", "L7STS/0"}, // no check has been seen to end
		{"L7STS,500", "L7STS/500"},
		{"* L7STS,0", "L7STS/500"},
		{"L7STS,503", "L7STS/503"},
		{"* L7STS,0", "L7STS/503"},
		{"* L4CON,", "L4CON"},
		{"* L7STS,0", "L7STS/0"}, // the 503 belongs to an earlier failure
	} {
		var got string
		text := statsColumns + "web,www-1,,,0,,,,,,DOWN,1,0,2," + step.columns + ",,,,http,0,\n"
		if err := r.Read([]byte(text), func(row *Row) { got = row.Check }); err != nil || got != step.want {
			t.Errorf("after %q: got %q, %v; want %q", step.columns, got, err, step.want)
		}
	}
}

func TestParseResponse(t *testing.T) {
	for line, want := range map[string]string{
		"<6>2026-12-23T12:58:27.439308+00:00 web/www-1 0/0/0/12/12 500":                                                           "web www-1 12ms",
		`127.0.0.1:50654 [23/Dec/2026:12:58:27.468] doproxy~ web/www-2 0/0/1/7/+8 200 73 - - ---- 3/1/0/0/0 0/0 "GET / HTTP/1.1"`: "web www-2 7ms",
		`- - GET x/y 1/1/1/1/1 200 web/www-1 0/0/0/12/12 500`:                                                                     "x y 1ms", // the first counts
		"web/www-1 0/0/0/-1/30 504":         "",
		"doproxy/<NOSRV> -1/-1/-1/-1/0 400": "",
		"web/www-1 0/0/0/12/12":             "",
		"web/www-1 0/0/0/12/12 GET":         "",
		"web 0/0/0/12/12 200":               "",
		"web/www-1 0/0/0//12 200":           "",
		"0/0/0/12/12 200":                   "",
		"GET /a/b/c/d HTTP/1.1":             "",
		"":                                  "",
	} {
		got := ""
		if r, isAnswer := ParseResponse(line); isAnswer {
			got = fmt.Sprint(r.Backend, " ", r.Server, " ", r.Time)
		}
		if got != want {
			t.Errorf("%q gave %q, want %q", line, got, want)
		}
	}
}

func TestParseServersRefusesWhatItDoesNotKnow(t *testing.T) {
	for _, bad := range []string{"", "Permission denied", "1\n# be_id be_name\n3 web\n", "1\n# be_id be_name srv_id srv_name srv_addr srv_admin_state srv_uweight srv_check_state srv_port srv_id srv_agent_state\n3 web 1\n"} {
		if got, err := parseServers([]byte(bad)); err == nil {
			t.Errorf("%q gave %v", bad, got)
		}
	}
}

// fakeSocket answers each line by what f gives for it; an empty string from f
// means silence, "EOF" ends the connection.
func fakeSocket(t *testing.T, f func(line string) string) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "dpx")
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("unix", filepath.Join(dir, "s"))
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			buf := make([]byte, 65536)
			for {
				n, err := c.Read(buf)
				if err != nil {
					break
				}
				for line := range strings.Lines(string(buf[:n])) {
					answer := f(strings.TrimSpace(line))
					if answer == "EOF" {
						_ = c.Close()
						break
					}
					_, _ = c.Write([]byte(answer))
				}
			}
			_ = c.Close()
		}
	}()
	t.Cleanup(func() { _ = l.Close(); <-done; _ = os.RemoveAll(dir) })
	return filepath.Join(dir, "s")
}

func TestClientTellsRefusalSilenceAndEnd(t *testing.T) {
	path := fakeSocket(t, func(line string) string {
		switch {
		case line == "prompt":
			return "\n> "
		case strings.HasPrefix(line, "set server be/ok "):
			return "\n> "
		case strings.HasPrefix(line, "set server be/gone "):
			return "No such server.\n> "
		case strings.HasPrefix(line, "set server be/odd "):
			return "Something else.\n\n> "
		case strings.HasPrefix(line, "set server be/dies "):
			return "EOF"
		}
		return ""
	})
	r := NewClient(path)
	defer r.Close()
	ctx := context.Background()
	setWeight := func(ctx context.Context, server string) error {
		refusals, err := r.Run(ctx, SetWeight("be", server, 1))
		return errors.Join(append(refusals, err)...)
	}
	if err := setWeight(ctx, "ok"); err != nil {
		t.Error(err)
	}
	if err := setWeight(ctx, "gone"); !errors.Is(err, ErrNoServer) {
		t.Error(err)
	}
	var answer *CommandError
	if err := setWeight(ctx, "odd"); !errors.As(err, &answer) || answer.Command != "set server be/odd weight 1" || answer.Answer != "Something else." {
		t.Error(err)
	}
	if err := setWeight(ctx, "dies"); !errors.Is(err, ErrClosed) {
		t.Error(err)
	}
	if err := setWeight(ctx, "ok"); err != nil {
		t.Errorf("after the end: %v", err)
	}
	short, cancel := context.WithTimeout(ctx, 20*time.Millisecond)
	defer cancel()
	if err := setWeight(short, "silent"); !errors.Is(err, context.DeadlineExceeded) {
		t.Error(err)
	}
	if err := setWeight(ctx, "ok"); err != nil {
		t.Errorf("after silence: %v", err)
	}
	for _, bad := range []string{"a\nb", "a;b", strings.Repeat("x", 9000)} {
		if _, err := r.Ask(ctx, bad); err == nil {
			t.Errorf("sent %.20q", bad)
		}
	}
}
