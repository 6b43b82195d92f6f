package e2e

import (
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/doproxy/doproxy/internal/testutil/need"
	"github.com/doproxy/doproxy/internal/testutil/released"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

var breadthSeed = flag.Uint64("breadth.seed", 1, "the seed of BenchmarkBreadth's pools")

var breadthSizes = []int{5, 50, 250}

// breadthRows are the common features, through each interface. The first also adds events, so that each pool has about 16.
var breadthRows = []struct {
	name string
	run  func(*breadth)
}{
	{"`apply`, every pool changed", func(r *breadth) { r.round++; r.apply() }},
	{"`apply`, unchanged", (*breadth).apply},
	{"`apply --dry-run`", func(r *breadth) { r.command("apply", "--dry-run", "-f", r.poolFile()) }},
	{"`maintenance on` and `off`", func(r *breadth) {
		r.command("maintenance", "on", "app0")
		r.command("maintenance", "off", "app0", "--no-wait")
	}},
	{"`status`", commandRow("status")},
	{"`pools list`", commandRow("pools", "list")},
	{"`droplet list`", commandRow("droplet", "list")},
	{"`route`", commandRow("route", "http://app1.test/")},
	{"`events`", commandRow("events")},
	{"`events --since 24h`", commandRow("events", "--since", "24h")},
	{"`backup`", commandRow("backup")},
	{"gRPC `GetStatus`", func(r *breadth) {
		r.check(pb.NewClusterServiceClient(r.conn).GetStatus(r.t.Context(), &pb.GetStatusRequest{}))
	}},
	{"gRPC `GetPool`", func(r *breadth) {
		r.check(pb.NewPoolServiceClient(r.conn).GetPool(r.t.Context(), &pb.GetPoolRequest{Name: "pools/app1"}))
	}},
	{"JSON `/v1/pools`", jsonRow("/v1/pools")},
	{"JSON `/v1/operations`", jsonRow("/v1/operations")},
	{"JSON `/v1/events`", jsonRow("/v1/events")},
	{"Web UI, overview", pageRow("")},
	{"Web UI, pools", pageRow("pools")},
	{"Web UI, one pool", pageRow("pools/app1")},
	{"Web UI, events of a type", pageRow("events?type=droplet")},
	{"Web UI, events with a rare word", pageRow("events?q=nowhere")},
	{"`/metrics`", func(r *breadth) { r.get(r.Nodes[0].Health + "/metrics") }},
}

// BenchmarkBreadth prints the CPU time of each row for the agent of one node and its command line, at each number of pools, and that of
// the latest release. What the idle agent uses is subtracted.
func BenchmarkBreadth(b *testing.B) {
	need.Installed(b, "time")
	for _, version := range [][2]string{{"current", "doproxy"}, {"release", released.Newest().Program("doproxy")}} {
		b.Run(version[0], func(b *testing.B) {
			r := startBreadth(b, program(b, version[1]))
			defer r.print()
			r.measureVersion()
			for _, pools := range breadthSizes {
				r.grow(pools)
				for _, row := range breadthRows {
					r.record(row.name, r.measure(row.run))
				}
			}
		})
	}
}

// breadth is the cluster of one version, and its results.
type breadth struct {
	*cluster

	doproxy string
	conn    grpc.ClientConnInterface
	browser *http.Client
	ui      string // the session's URL

	pools, round int
	idleShare    float64       // of a core
	commandCPU   time.Duration // of the commands of the current row

	names   []string
	results map[string][]float64
}

func startBreadth(b *testing.B, doproxy string) *breadth {
	c := startWith(b, doproxy, "--nodes", "1", "--store", "raft", "--desired", "0", "--sim-arg=--rate-limit-hour=0")
	jar, _ := cookiejar.New(nil)
	r := &breadth{
		cluster: c, doproxy: doproxy, conn: c.connect(c.Nodes[0].GRPC), browser: &http.Client{Jar: jar}, results: map[string][]float64{},
	}
	r.command("pools", "delete", "web")
	r.command("apply", "--yes", "-f", c.file("limits.yml", "limits: {droplets: 2000, creates_hourly: 2000, cost_hourly: 100}"))

	link, err := url.Parse(strings.TrimSpace(r.command("ui")))
	r.check(link, err)
	response, err := r.browser.PostForm("http://"+link.Host+"/login", url.Values{"code": {link.Query().Get("code")}})
	r.check(response, err)
	response.Body.Close()
	r.ui = response.Request.URL.String()
	return r
}

// poolFile writes container pools with two droplets, and a seeded mix of hosts, variables and rules. Each round changes every max.
func (r *breadth) poolFile() string {
	random := rand.New(rand.NewPCG(*breadthSeed, 0))
	options := []string{"", ", response_headers: {X-Frame-Options: DENY}", ", rules: [{path: /events, timeout: 1h}]"}
	var text strings.Builder
	text.WriteString("pools:\n")
	for i := range r.pools {
		hosts := []string{fmt.Sprintf("app%d.test", i)}
		for j := range random.IntN(4) {
			hosts = append(hosts, fmt.Sprintf("h%d.app%d.test", j, i))
		}
		var env []string
		for j := range random.IntN(20) {
			env = append(env, fmt.Sprintf("VAR_%d: v%x", j, random.Uint64()))
		}
		fmt.Fprintf(&text, "- {name: app%d, min: 2, max: %d, backend: {hosts: [%s]%s},\n", i, 3+r.round%2, strings.Join(hosts, ", "),
			options[random.IntN(len(options))])
		fmt.Fprintf(&text, "   template: {region: nyc3, size: s-1vcpu-1gb, container: {image: '%s/app:v1', env: {%s}}}}\n", r.Registry,
			strings.Join(env, ", "))
	}
	return r.file("pools.yml", text.String())
}

func (r *breadth) apply() { r.command("apply", "--yes", "-f", r.poolFile()) }

// grow adds pools, and measures the idle agent.
func (r *breadth) grow(pools int) {
	const settle, idle = 10 * time.Second, 10 * time.Second
	r.pools = pools
	r.apply()
	time.Sleep(settle)

	r.idleShare = r.cpuDuring(idle, func() {})[0].Seconds() / idle.Seconds()
	r.record("Idle agent, per second", 1000*r.idleShare)
	r.record("Idle agent, resident MB", residentMB(r.Nodes[0].PID))
	r.record("The same without the program's file", memoryMB(r.Nodes[0].PID, "RssAnon"))
}

// measure returns the mean CPU time of a row in milliseconds, after one run that fills caches.
func (r *breadth) measure(run func(*breadth)) float64 {
	const minRuns, minTime = 2, 400 * time.Millisecond
	const pause = 40 * time.Millisecond // a token has a quota
	run(r)

	runs, began := 0, time.Now()
	r.commandCPU = 0
	used := r.cpuDuring(0, func() {
		for ; runs < minRuns || time.Since(began) < minTime; runs++ {
			run(r)
			time.Sleep(pause)
		}
	})[0]
	return (ms(used+r.commandCPU) - r.idleShare*ms(time.Since(began))) / float64(runs)
}

func (r *breadth) measureVersion() {
	const runs = 30
	var used time.Duration
	for range runs {
		state, _ := r.runProgram("version", "--client")
		used += state.UserTime() + state.SystemTime()
	}
	r.record("`version`", ms(used)/runs)

	// A child of this process would inherit its peak.
	out, err := exec.CommandContext(r.t.Context(), "sh", "-c", `env time -f %M "$0" version --client 2>&1 >/dev/null`, r.doproxy).Output()
	r.check(out, err)
	peakKiB, err := strconv.ParseFloat(strings.TrimSpace(string(out)), 64)
	r.check(peakKiB, err)
	r.record("`version`, resident MB", peakKiB*1024/1e6)
}

func (r *breadth) runProgram(args ...string) (*os.ProcessState, string) {
	cmd := exec.CommandContext(r.t.Context(), r.doproxy, args...)
	cmd.Env = append(os.Environ(), "XDG_STATE_HOME="+r.dir+"/xdg", "DOPROXY_API_TOKEN="+r.Token)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		r.t.Fatalf("doproxy %s: %v\n%s", strings.Join(args, " "), err, &stderr)
	}
	return cmd.ProcessState, string(out)
}

func (r *breadth) command(args ...string) string {
	state, out := r.runProgram(append([]string{"--server", r.Nodes[0].GRPC}, args...)...)
	r.commandCPU += state.UserTime() + state.SystemTime()
	return out
}

func (r *breadth) get(address string) {
	request, err := http.NewRequestWithContext(r.t.Context(), http.MethodGet, address, nil)
	r.check(request, err)
	if !strings.HasPrefix(address, r.ui) {
		request.Header.Set("Authorization", "Bearer "+r.Token)
	}
	response, err := r.browser.Do(request)
	r.check(response, err)
	defer response.Body.Close()
	if body, err := io.ReadAll(response.Body); err != nil || response.StatusCode != http.StatusOK {
		r.t.Fatalf("%s: got %s and %v, want 200: %.300s", address, response.Status, err, body)
	}
}

func (r *breadth) check(_ any, err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func commandRow(args ...string) func(*breadth) { return func(r *breadth) { r.command(args...) } }

func pageRow(path string) func(*breadth) { return func(r *breadth) { r.get(r.ui + path) } }

func jsonRow(path string) func(*breadth) {
	return func(r *breadth) { r.get("http://" + r.Nodes[0].GRPC + path) }
}

func (r *breadth) record(name string, value float64) {
	if r.results[name] == nil {
		r.names = append(r.names, name)
	}
	r.results[name] = append(r.results[name], value)
}

// print writes a Markdown table, with the growth from the second size to the third.
func (r *breadth) print() {
	fmt.Printf("\n| CPU time in ms, seed %d | 5 pools | 50 | 250 | Growth |\n| --- | --- | --- | --- | --- |\n", *breadthSeed)
	for _, name := range r.names {
		cells := make([]string, len(breadthSizes)+1)
		v := r.results[name]
		for i, value := range v {
			cells[i] = fmt.Sprintf("%.1f", value)
		}
		if len(v) == len(breadthSizes) {
			cells[len(v)] = fmt.Sprintf("%.1f", v[2]/v[1])
		}
		fmt.Printf("| %s | %s |\n", name, strings.Join(cells, " | "))
	}
}
