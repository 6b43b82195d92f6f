package e2e

import (
	"flag"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// runbook is a procedure of the docs that moves, repairs or replaces state.
type runbook struct {
	name string
	// sections are the headings of the manual that its commands come from.
	sections []string
	// column is the procedure's in the table of what survives, in disaster-recovery.md.
	column string
	may    harm
	run    func(e *everything)
	// prepare, if set, makes changes that the procedure must keep.
	prepare func(e *everything)
}

// runbooks run one after the other on the same cluster, so that each also finds what those before have left. The three lists run side by
// side.
var runbooks = map[string][]runbook{"nodes": nodeRunbooks, "disasters": disasterRunbooks, "stores": storeRunbooks}

var onlyRunbooks = flag.String("runbooks", "", "a regular expression for the names of the runbooks to run")

// TestRunbooks follows the docs on a cluster that uses everything, under load.
//
//test:schedule alone (one lost request fails it)
//test:tier release
//test:part runbooks
func TestRunbooks(t *testing.T) {
	for name, list := range runbooks {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e := startEverything(t)
			if name == "stores" { // etcd has no automatic replacement
				e.must("apply", "-f", e.write("manual.yml", "load_balancers: {disabled: true}"))
			}
			defer func() {
				if t.Failed() {
					e.dump()
				}
			}()
			for _, r := range list {
				if t.Failed() || !regexp.MustCompile(*onlyRunbooks).MatchString(r.name) {
					continue
				}
				t.Logf("==== %s %s", time.Now().Format(time.TimeOnly), r.name)
				e.follow(r)
			}
		})
	}
}

func (e *everything) follow(r runbook) {
	e.section = ""
	for _, title := range r.sections {
		e.section += manualSections(e.t)[title]
	}
	if r.prepare != nil {
		r.prepare(e)
	}
	before := e.snapshot()
	defer e.startVisitors(r.may)()
	r.run(e)
	e.t.Logf("%s checking after %q", time.Now().Format(time.TimeOnly), r.name)
	e.checkIntact(before, r.column)
}

var heading = regexp.MustCompile(`(?m)^#{2,4} (.*)\n`)

// procedurePages are the pages about operating a cluster.
var procedurePages = []string{
	"access.md", "disaster-recovery.md", "etcd.md", "high-availability.md", "installation.md", "monitoring.md", "storage.md", "troubleshooting.md", "upgrading.md",
}

// manualSections returns the text below each heading of the pages with procedures.
func manualSections(t testing.TB) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, page := range procedurePages {
		text, err := os.ReadFile("../../docs/" + page)
		if err != nil {
			t.Fatal(err)
		}
		bodies := heading.Split(string(text), -1)[1:]
		for i, title := range heading.FindAllStringSubmatch(string(text), -1) {
			all[title[1]] += bodies[i]
		}
	}
	return all
}

// changesState matches the commands that move, repair or replace state.
var changesState = regexp.MustCompile(`cluster (init|join|recover|remove|delete|member delete|rotate-ca|step-down)|doproxy (rebuild|restore|leave|setup|launch)|` +
	`store (migrate|delete)|node (restart|drain)|certs? retire|etcdutl|etcdctl (compact|put)|apt-get (install|remove|purge)|/etc/doproxy/token`)

// notRunbooks are the sections with such a command that TestRunbooks does not follow, and why.
var notRunbooks = map[string]string{
	"Remove a launched cluster":     "it leaves no cluster; see TestLaunch",
	"The cluster directory is lost": "the runbooks for lost load balancers delete the directory first",
	"Firewall":                      "it changes only DigitalOcean's firewall; see the tests of package launch",
	"Set up existing machines":      "it starts without a cluster; see setup_test.go",
	"Remove a colleague":            "see TestRemoveColleague",
	"Remote access":                 "it only names a flag of setup",
	"SSH":                           "it says whom a new load balancer admits; see TestAdminsRepairEtcdInTurn",
	"Platforms":                     "it lists the commands that need Linux; TestLaunch and TestUpgradeCommand cover its ways to launch",
	"Restore an automatic backup":   "it needs a bucket; see the tests of automatic backups",
	"Move to another cluster":       "it needs a second cluster; see TestTakeOver in test/restore",
	"Rehearse a restore":            "it needs a second cluster; see TestRestoreDrill",
	"Launch a cluster":              "it starts without a cluster; see TestLaunchOnEtcd",
	"Use your own etcd":             "it starts without a cluster; see TestOwnEtcd",
	"Replace a load balancer":       "it needs a launched etcd; see TestLaunchOnEtcd",
	"Remove a load balancer":        "it needs a launched etcd; see TestLaunchedEtcdGrowsAndShrinks",
	"Restore the quorum":            "it needs a launched etcd; see TestLaunchedEtcdRecovery",
	"Turn on automatic replacement": "it needs a launched etcd; see TestLaunchedEtcdGrowsAndShrinks",
	"DNS round robin":               "it only says what cluster delete removes; see the DNS tests of package launch",
	"Health":                        "it is no procedure",
	"Limits":                        "it is no procedure",
	"What is automatic":             "it is no procedure",
	"What survives":                 "it is no procedure",
}

// TestRunbooksAreComplete fails when the docs get a procedure that TestRunbooks does not follow.
func TestRunbooksAreComplete(t *testing.T) {
	sections, followed := manualSections(t), map[string]bool{}
	for _, list := range runbooks {
		for _, r := range list {
			for _, title := range r.sections {
				if followed[title] = true; sections[title] == "" {
					t.Errorf("runbook %q: the docs have no section %q", r.name, title)
				}
			}
			if _, ok := survivalTable(t)["meta"][r.column]; !ok {
				t.Errorf("runbook %q: the table of what survives has no column %q", r.name, r.column)
			}
		}
	}
	for title, text := range sections {
		if command := changesState.FindString(text); command != "" && !followed[title] && notRunbooks[title] == "" {
			t.Errorf("section %q has the command %q: add a runbook for it", title, command)
		}
	}
}

// TestEveryKindSurvives fails for a kind of record of which disaster-recovery.md does not say how it survives each procedure.
func TestEveryKindSurvives(t *testing.T) {
	table := survivalTable(t)
	for _, kind := range inventory.Kinds() {
		if len(table[kind.Layout]) == 0 {
			t.Errorf("the table under \"What survives\" in docs/disaster-recovery.md has no row for %s", kind.Layout)
		}
		for column, fate := range table[kind.Layout] {
			if !slices.Contains([]string{"kept", "recreated", "lost"}, fate) {
				t.Errorf("%s, %s: %q is not kept, recreated or lost", kind.Layout, column, fate)
			}
		}
	}
}

// survivalTable returns what disaster-recovery.md says of each kind of record, by its key and the procedure.
func survivalTable(t testing.TB) map[string]map[string]string {
	t.Helper()
	table := map[string]map[string]string{}
	var columns []string
	for line := range strings.Lines(manualSections(t)["What survives"]) {
		cells := strings.Split(strings.Trim(line, "| \n"), " | ")
		if cells[0] == "records" {
			columns = cells[2:]
		}
		if !strings.HasPrefix(line, "| `") {
			continue
		}
		if len(cells) != 2+len(columns) {
			t.Fatalf("this row does not have a cell for each of %q: %s", columns, line)
		}
		for key := range strings.SplitSeq(strings.ReplaceAll(cells[0], "`", ""), ", ") {
			table[key] = map[string]string{}
			for i, column := range columns {
				table[key][column] = cells[2+i]
			}
		}
	}
	return table
}
