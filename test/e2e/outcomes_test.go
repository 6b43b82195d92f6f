package e2e

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/testutil/need"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// outcomeCase is a change, and how it ends. Each client makes it in a pool of its own, for which POOL stands. APP is the image's name.
type outcomeCase struct {
	name             string
	size             int
	rollout, backend string // further keys of the pool
	hasWorker        bool
	token            string // "viewer", "invalid", or empty for an admin's

	before    []string        // commands
	v1, v2    dosim.Behaviour // of the versions' droplets after those commands; with a worker, of its droplets
	change    apiChange
	meanwhile string // a command that runs once the change is stored

	exit int
	want ending
}

var (
	deployV2     = deployChange("APP:v2")
	afterV2      = []string{"deploy POOL APP:v2"}
	crashingApp  = dosim.Behaviour{Container: dosim.ContainerBehaviour{ExitCode: 1}}
	endsComplete = ending{outcome: "complete"}
	endsUndone   = ending{codes.Aborted, api.ReasonOverridden, "rolled-back"}
	endsReplaced = ending{codes.Aborted, api.ReasonOverridden, "superseded"}
)

func endsStopped(outcome string) ending {
	return ending{codes.FailedPrecondition, api.ReasonOperationStopped, outcome}
}

var outcomeCases = []outcomeCase{
	{name: "scale", change: scaleChange("POOL", 1), want: endsComplete},
	{name: "deploy", size: 1, change: deployV2, want: endsComplete},
	{name: "rollback", size: 1, before: afterV2, change: rollbackChange(1), want: endsComplete},
	{name: "untried", size: 1, before: []string{"scale POOL=0"}, change: deployV2, want: ending{outcome: "untried"}},
	{name: "unverified", size: 1, backend: "maintenance: {enabled: true}", change: deployV2, want: ending{outcome: "unverified"}},

	{name: "invalid", change: deployChange("APP:v2:v3"), exit: 2, want: ending{codes.InvalidArgument, api.ReasonInvalid, ""}},
	{name: "no-pool", change: scaleChange("none", 1), exit: 3, want: ending{codes.NotFound, api.ReasonPoolNotFound, ""}},
	{name: "no-generation", change: rollbackChange(99), exit: 3, want: ending{codes.NotFound, api.ReasonGenerationNotFound, ""}},

	{name: "above-max", change: scaleChange("POOL", 99), exit: 4, want: ending{codes.OutOfRange, api.ReasonOutOfBounds, ""}},
	{name: "crash", size: 1, v2: crashingApp, change: deployV2, exit: 4, want: endsStopped("failed")},
	{name: "scale-crash", v1: crashingApp, change: scaleChange("POOL", 1), exit: 4, want: endsStopped("failed")},
	{name: "rollback-crash", size: 1, before: afterV2, v1: crashingApp, change: rollbackChange(1), exit: 4, want: endsStopped("failed")},
	{
		name: "migration", size: 1, v2: dosim.Behaviour{Container: dosim.ContainerBehaviour{ReleaseExitCode: 1}}, change: deployV2,
		exit: 4, want: endsStopped("migration-failed"),
	},
	{
		name: "paused", size: 1, v2: dosim.Behaviour{NeverBoot: true}, change: deployV2, meanwhile: "rollout pause POOL",
		exit: 4, want: endsStopped("paused"),
	},

	{name: "errors", size: 1, v2: dosim.Behaviour{ErrorRate: 1}, change: deployV2, exit: 5, want: endsUndone},
	{name: "worker-crash", size: 1, hasWorker: true, v2: crashingApp, change: deployV2, exit: 5, want: endsUndone},
	{
		name: "later-deploy", size: 1, v2: dosim.Behaviour{NeverBoot: true}, change: deployV2, meanwhile: "deploy POOL APP:v3 --no-wait",
		exit: 5, want: endsReplaced,
	},
	{
		name: "later-scale", before: []string{"pause POOL"}, change: scaleChange("POOL", 1), meanwhile: "scale POOL=0 --no-wait",
		exit: 5, want: endsReplaced,
	},

	{name: "no-store", change: scaleChange("POOL", 1), exit: exitUnreachable, want: ending{codes.Unavailable, api.ReasonStoreUnavailable, ""}},
	{
		name: "stalled", size: 1, rollout: "healthy_deadline: 10s", v2: dosim.Behaviour{Unhealthy: true}, change: deployV2,
		exit: 7, want: ending{codes.DeadlineExceeded, api.ReasonOperationStalled, "stalled"},
	},
	{name: "viewer", token: "viewer", change: deployV2, exit: 8, want: ending{codes.PermissionDenied, api.ReasonRoleMissing, ""}},
	{name: "stranger", token: "invalid", change: deployV2, exit: 8, want: ending{codes.Unauthenticated, api.ReasonTokenInvalid, ""}},
}

const exitUnreachable = 6

// otherExitCodes are no results of a deploy, a scale or a rollback in the cluster.
var otherExitCodes = map[int]string{
	1: "a declined prompt or an internal error", 9: "verify", 10: "the command's output", 11: "the agent", 130: "a signal to the command",
}

// TestEveryExitCodeHasAnOutcome compares outcomeCases with the manual.
//
//test:tier core
func TestEveryExitCodeHasAnOutcome(t *testing.T) {
	page, err := os.ReadFile("../../docs/ci-cd.md")
	rows := regexp.MustCompile(`(?m)^\| (\d+) \|`).FindAllSubmatch(page, -1)
	if len(rows) == 0 {
		t.Fatalf("docs/ci-cd.md has no table of exit codes: %v", err)
	}
	for _, row := range rows {
		exit, _ := strconv.Atoi(string(row[1]))
		if otherExitCodes[exit] == "" && !slices.ContainsFunc(outcomeCases, func(o outcomeCase) bool { return o.exit == exit }) {
			t.Errorf("exit code %d has no case: add one to outcomeCases", exit)
		}
	}
}

// concurrentOutcomeRuns bounds the load, so that a busy machine makes the test longer, and not each of its requests.
const concurrentOutcomeRuns = 10

// TestClientsAgreeOnOutcomes makes each change with grpcurl, curl and the CLI. The first two watch its operation on another node.
//
//test:schedule idle (it waits for deadlines)
func TestClientsAgreeOnOutcomes(t *testing.T) {
	t.Parallel()
	need.Installed(t, "curl")
	program(t, "grpcurl")
	c := start(t, "--nodes", "2", "--store", "etcd", "--etcd-members", "1", "--desired", "0")
	runs := c.outcomeRuns()

	// Short deadlines apply only once the pools serve, which can take long on a busy machine.
	initial := "limits: {droplets: 0, creates_hourly: 0}\npools:\n"
	final := "pools:\n"
	for _, r := range runs {
		initial += r.poolFile("")
		final += r.poolFile(r.rollout)
	}
	c.ok(0, "apply", "-f", c.file("initial.yml", initial))
	c.ok(0, "apply", "--no-wait", "-f", c.file("final.yml", final))

	checkAll := func(isSelected func(exit int) bool) {
		var all sync.WaitGroup // t.Parallel would run only as many as there are cores
		turns := make(chan struct{}, concurrentOutcomeRuns)
		for _, r := range runs {
			if !isSelected(r.exit) {
				continue
			}
			turns <- struct{}{}
			all.Go(func() {
				defer func() { <-turns }()
				t.Run(r.pool, r.check)
			})
		}
		all.Wait()
	}
	checkAll(func(exit int) bool { return exit != exitUnreachable })
	c.stopEtcd()
	checkAll(func(exit int) bool { return exit == exitUnreachable })
}

// outcomeRun is one client's run of a case.
type outcomeRun struct {
	outcomeCase
	c    cluster // with the case's token
	pool string
	send func(*outcomeRun) ending
}

func (c *cluster) outcomeRuns() (all []*outcomeRun) {
	tokens := map[string]string{"viewer": c.token("viewer", "--role", "viewer"), "invalid": "doproxy_invalid"}
	for client, send := range map[string]func(*outcomeRun) ending{
		"cli":  (*outcomeRun).runCommand,
		"grpc": func(r *outcomeRun) ending { return r.changeAndWatch(r.grpcurl) },
		"json": func(r *outcomeRun) ending { return r.changeAndWatch(r.curl) },
	} {
		admin := c.token(client, "--role", "admin") // each has its own quota
		for _, o := range outcomeCases {
			r := &outcomeRun{outcomeCase: o, c: *c, pool: o.name + "-" + client, send: send}
			r.c.Token = cmp.Or(tokens[o.token], admin)
			all = append(all, r)
		}
	}
	return all
}

// expand fills in POOL and APP. Pools with the same image would wait for each other's migration.
func (r *outcomeRun) expand(text string) string {
	return strings.NewReplacer("POOL", r.pool, "APP", r.c.Registry+"/"+r.pool).Replace(text)
}

// poolFile returns the run's pools, as items of a list.
func (r *outcomeRun) poolFile(rollout string) string {
	migration, healthyTime, worker := "", "1s", ""
	if r.v2.Container.ReleaseExitCode != 0 {
		migration = "release_command: [migrate]"
	}
	if r.hasWorker {
		healthyTime = "5m" // a source that has completed is not rolled back
		worker = "- {name: POOL-jobs, worker: true, desired: 1, max: 2, template: {container: {from: POOL, command: [work]}}}\n"
	}
	return r.expand(fmt.Sprintf(`- name: POOL
  desired: %d
  max: 2
  template: {container: {image: "APP:v1", %s}}
  backend: {hosts: [POOL.test], health_path: /health, %s}
  rollout: {min_healthy_time: %s, weight_ramp: 100ms, keep_previous: 0s, %s}
%s`, r.size, migration, r.backend, healthyTime, rollout, worker))
}

func (r *outcomeRun) check(t *testing.T) {
	r.c.t = t
	for _, command := range r.before {
		r.c.ok(0, strings.Fields(r.expand(command))...)
	}
	tag := "doproxy-pool:" + r.pool
	if r.hasWorker {
		tag += "-jobs"
	}
	for image, b := range map[string]dosim.Behaviour{"APP:v1": r.v1, "APP:v2": r.v2} {
		if err := r.c.admin().SetBehaviour(t.Context(), dosim.Selector{Tag: tag, UserData: r.expand(image)}, b); err != nil {
			t.Fatal(err)
		}
	}

	var rival sync.WaitGroup
	defer rival.Wait()
	if r.meanwhile != "" {
		rival.Go(func() { t.Run("meanwhile", r.interfere) })
	}
	if got := r.send(r); got != r.want {
		t.Errorf("got %v, want %v", got, r.want)
	}
}

// interfere waits until the change is stored, and runs the other command.
func (r *outcomeRun) interfere(t *testing.T) {
	c := r.c
	c.t = t
	pools := pb.NewPoolServiceClient(c.connect(c.Nodes[0].GRPC))
	eventually(t, "the change is stored", func() error {
		p, err := pools.GetPool(t.Context(), &pb.GetPoolRequest{Name: api.PoolName(r.pool)})
		if image := p.GetTemplate().GetContainer().GetImage(); image == r.expand("APP:v1") && int(p.GetDesired()) == r.size {
			return fmt.Errorf("the pool still has %d droplets of %s", r.size, image)
		}
		return err
	})
	c.ok(0, strings.Fields(r.expand(r.meanwhile))...)
}
