package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v4"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/testutil/rerun"
	"github.com/doproxy/doproxy/internal/testutil/s3test"
)

const (
	renamedSite   = "shop.example.org"
	adminPassword = "open-sesame"
	// longPatience covers the boot of machines.
	longPatience = 6 * time.Minute
)

// year is a team with a launched cluster. Commands run on the owner's laptop unless they name another.
type year struct {
	launchedSite

	containers      *containerSite
	database        *database
	alice, pipeline *laptop

	store                   string
	emptyAccount            map[string][]string
	copies                  []string // the folders with the files of earlier days
	version, password, text string   // what the site must run
	isTextSecret            bool     // whether the secrets file has TEXT
}

func newYear(t *testing.T, store string) *year {
	t.Helper()
	s := newContainerSiteWith(t, func(o *dosim.Options) {
		o.WithdrawnImages = nil
		o.LimitedTokens[nextToken] = o.LimitedTokens[launchToken]
	})
	y := &year{
		launchedSite: launchedSite{s.laptop, firstReservedIP, s.ca}, containers: s, store: store,
		version: "v1", password: "first-password", text: "sandbox", isTextSecret: true,
	}
	y.database = startDatabase(t, s.hub, y.password)
	y.emptyAccount = y.account()

	s3test.Start(t, s.hub.Command, hubS3)
	for name, value := range s3test.Env {
		y.env = append(y.env, name+"="+value)
	}
	return y
}

// step makes a change during which no request may fail, except in a failover.
func (y *year) step(name string, change func()) {
	y.t.Helper()
	y.t.Log("=====", name)
	y.underLoad(name, func() {
		change()
		y.settle()
	})
	if y.t.Failed() {
		y.t.FailNow()
	}
}

// overHTTP is step for visitors who do not begin with HTTPS.
func (y *year) overHTTP(change func()) {
	visitors := y.startVisitors("http://"+site, 20)
	defer visitors.stop()
	change()
	y.settle()
	visitors.end()
}

// withFailures makes a change that costs requests. The next step shows that they succeed again.
func (y *year) withFailures(name string, change func()) {
	y.t.Log("=====", name)
	visitors := y.startVisitors("https://"+site, 20)
	defer visitors.stop()
	change()
	y.t.Logf("%s: %d of %d requests failed", name, visitors.failed.Load(), visitors.sent.Load())
}

func (y *year) startVisitors(url string, rate int) *load {
	return startLoad(y.t, []node{{Name: url, HTTP: url, transport: y.containers.client.Transport}}, rate)
}

// settle waits until every problem has ended, and checks what clients and the queue get.
func (y *year) settle() {
	y.t.Helper()
	y.await("the cluster is healthy", func() error {
		if problems := y.problems(); len(problems) > 0 {
			return fmt.Errorf("got the problems %+v", problems)
		}
		return nil
	})
	y.wantRelease(y.address)
	y.database.awaitJobs()
}

// await is eventually for what takes new machines.
func (y *year) await(what string, check func() error) {
	y.t.Helper()
	deadline := time.Now().Add(longPatience)
	for err := check(); err != nil; err = check() {
		if time.Now().After(deadline) {
			y.try("doproxy status")
			y.t.Fatalf("%s: %v", what, err)
		}
		time.Sleep(2 * time.Second)
	}
}

// output returns what a command prints on the owner's laptop, without logging it.
func (y *year) output(args ...string) string {
	y.t.Helper()
	var out string
	eventually(y.t, "doproxy "+args[0], func() (err error) {
		out, err = capture(y.command(y.t.Context(), args...))
		return err
	})
	return out
}

type yearProblem struct{ Type, Severity, Message, Fix string }

// problems returns the warnings and critical problems in `doproxy status`.
func (y *year) problems() []yearProblem {
	y.t.Helper()
	var status struct {
		Health struct{ Problems []yearProblem }
	}
	if err := json.Unmarshal([]byte(y.output("status", "-o", "json")), &status); err != nil {
		y.t.Fatal(err)
	}
	return slices.DeleteFunc(status.Health.Problems, func(p yearProblem) bool { return p.Severity == "info" })
}

var quotedCommand = regexp.MustCompile("`(doproxy [^`]+)`")

// followFix waits for a problem, runs the first doproxy command in its fix, and returns what that prints.
func (y *year) followFix(problemType string) string {
	y.t.Helper()
	var fix string
	y.await("status reports "+problemType, func() error {
		problems := y.problems()
		i := slices.IndexFunc(problems, func(p yearProblem) bool { return p.Type == problemType })
		if i < 0 {
			return fmt.Errorf("got the problems %+v", problems)
		}
		fix = problems[i].Fix
		return nil
	})
	y.try("doproxy status")

	command := quotedCommand.FindStringSubmatch(fix)
	if command == nil {
		y.t.Fatalf("got the fix %q, want a command in it", fix)
	}
	confirmed := strings.NewReplacer("doproxy launch", "doproxy launch --yes", "member delete", "member delete --yes").Replace(command[1])
	out, _ := y.try(confirmed) // a command that shows a failure has that failure's exit code
	return out
}

// failAtEndf reports a failure on which no later step depends, so that those still run.
func (y *year) failAtEndf(format string, args ...any) {
	y.t.Helper()
	y.t.Logf("FAILED: "+format, args...)
	y.t.Cleanup(func() { y.t.Errorf(format, args...) })
}

// checkOutput checks that one line of a command's output has all the texts.
func (y *year) checkOutput(out string, texts ...string) {
	y.t.Helper()
	for line := range strings.Lines(out) {
		isMissing := func(text string) bool { return !strings.Contains(line, text) }
		if !slices.ContainsFunc(texts, isMissing) {
			return
		}
	}
	y.failAtEndf("got %s\nwant a line with %q", out, texts)
}

// checkExit runs a script on a laptop, checks its exit code, and returns its output.
func (y *year) checkExit(l *laptop, want int, script string) string {
	y.t.Helper()
	out, got := l.try(script)
	if got != want {
		y.failAtEndf("%s: got the exit code %d, want %d", script, got, want)
	}
	return out
}

// followAdvice checks that some output names a command, and runs it.
func (y *year) followAdvice(out, command string) {
	y.t.Helper()
	y.checkOutput(out, "`"+command+"`")
	y.typed(command)
}

// manual returns the first shell block after a heading.
func (y *year) manual(page, heading string) string {
	y.t.Helper()
	return y.manualStep(page, heading, "")
}

// manualStep returns the first shell block after a heading that begins with a command.
func (y *year) manualStep(page, heading, command string) string {
	y.t.Helper()
	return documented(y.t, page, regexp.MustCompile("(?s)# "+heading+"\n.*?```sh\n *("+command+".*?)```"))
}

func (y *year) image(tag string) string {
	return y.containers.registry.push(tag, "DATABASE=http://db.example.com:5432/", "QUEUE=http://"+databaseAddress+"/")
}

func (y *year) read(name string) string {
	y.t.Helper()
	text, err := os.ReadFile(filepath.Join(y.home, name))
	if err != nil {
		y.t.Fatal(err)
	}
	return string(text)
}

func (y *year) writeSecrets(password string) {
	secrets := "PASSWORD=" + password + "\n"
	if y.isTextSecret {
		secrets += "TEXT=" + y.text + "\n"
	}
	y.write("secrets.env", secrets)
}

// apply edits the pool file with pairs of old and new text, applies it, and returns the output.
func (y *year) apply(edits ...string) string {
	y.t.Helper()
	y.write("pools.yml", strings.NewReplacer(edits...).Replace(y.read("pools.yml")))
	out := y.typed("doproxy apply --yes -f pools.yml")
	y.keepCopy()
	return out
}

func (y *year) keepCopy() {
	folder := fmt.Sprint("copy-", len(y.copies)+1)
	y.typed("mkdir " + folder + "; cp pools.yml secrets.env registry.token " + folder)
	y.copies = append(y.copies, folder)
}

// copiesWithOldPassword returns one copy for each secrets file whose password was revoked.
func (y *year) copiesWithOldPassword() []string {
	old := slices.DeleteFunc(slices.Clone(y.copies), func(folder string) bool { return strings.Contains(y.read(folder+"/secrets.env"), y.password) })
	return slices.CompactFunc(old, func(a, b string) bool { return y.read(a+"/secrets.env") == y.read(b+"/secrets.env") })
}

func (y *year) lastCopyWith(text string) string {
	y.t.Helper()
	for _, folder := range slices.Backward(y.copies) {
		if strings.Contains(y.read(folder+"/pools.yml"), text) {
			return folder
		}
	}
	y.t.Fatalf("no copy has %q", text)
	return ""
}

// setUpPipeline follows docs/ci-cd.md. The pipeline's file has only the pools, without their secrets, and is never updated.
func (y *year) setUpPipeline() {
	y.pipeline = &laptop{t: y.t, hub: y.hub, home: y.t.TempDir(), env: []string{
		"DIGITALOCEAN_ACCESS_TOKEN=", "DOPROXY_SERVER=" + y.address + ":7475", "DOPROXY_CA_FILE=ca.crt",
		"DOPROXY_API_TOKEN=" + strings.TrimSpace(y.read("ci.token")),
	}}
	y.pipeline.write("ca.crt", y.read("ca.crt"))

	_, pools, _ := strings.Cut(y.read("pools.yml"), "pools:\n")
	withoutSecrets := strings.NewReplacer(", password_file: registry.token", "", "        secrets_file: secrets.env\n", "")
	y.pipeline.write("pools.yml", "pools:\n"+withoutSecrets.Replace(pools))
}

// backupHeader matches the comments of a backup, and its time.
var backupHeader = regexp.MustCompile(`(?m)^(#|  time: ).*\n`)

// stored returns the pools and settings, with a hash in place of each secret.
func (y *year) stored() string {
	return backupHeader.ReplaceAllString(y.output("backup", "--allow-incomplete"), "")
}

func (y *year) wantStored(after, want string) {
	y.t.Helper()
	if diff := cmp.Diff(want, y.stored()); diff != "" {
		rerun.Forbid(y.t, rerun.ViolatedInvariant)
		y.t.Fatalf("%s changed the cluster (-before +after):\n%s", after, diff)
	}
}

// visit is what a client gets after all redirects.
type visit struct {
	host   string
	status int
	body   string
}

// get requests a URL at an address. user may be empty.
func (y *year) get(address, url, user string) visit {
	y.t.Helper()
	request, err := http.NewRequestWithContext(y.t.Context(), http.MethodGet, url, nil)
	if err != nil {
		y.t.Fatal(err)
	}
	if user != "" {
		request.SetBasicAuth(user, adminPassword)
	}
	response, err := y.ca.client(address).Do(request)
	if err != nil {
		y.t.Fatal(err)
	}
	defer response.Body.Close()

	text, err := io.ReadAll(response.Body)
	if err != nil {
		y.t.Fatal(err)
	}
	return visit{response.Request.URL.Host, response.StatusCode, string(text)}
}

// wantRelease checks the version, the password and the text of the application at an address.
func (y *year) wantRelease(address string) {
	y.t.Helper()
	want := y.version + "|" + y.password + "|" + y.text
	for range 6 {
		if got := y.get(address, "https://"+site, "").body; got != want {
			y.t.Fatalf("%s: got the response %q, want %q", address, got, want)
		}
	}
}

// currentHost returns the host that serves the site's visitors.
func (y *year) currentHost() string { return y.get(y.address, "https://"+site, "").host }

func (y *year) wantAdminPage(user string, want int) {
	y.t.Helper()
	if got := y.get(y.address, "https://"+y.currentHost()+"/admin", user).status; got != want {
		y.t.Errorf("/admin as %s: got the status %d, want %d", user, got, want)
	}
}

func (y *year) awaitRedirect(want string) {
	y.await("the old name redirects", func() error {
		if got := y.currentHost(); got != want {
			return fmt.Errorf("got the host %s, want %s", got, want)
		}
		return nil
	})
}

// awaitServing waits until the pool web has a number of droplets, all of which serve.
func (y *year) awaitServing(count int) {
	y.await("the pool reaches its size", func() error {
		var list struct{ Droplets []struct{ Phase string } }
		if err := json.Unmarshal([]byte(y.output("droplet", "list", "web", "-o", "json")), &list); err != nil {
			return err
		}
		want := slices.Repeat([]struct{ Phase string }{{"serving"}}, count)
		if !slices.Equal(list.Droplets, want) {
			return fmt.Errorf("got the droplets %v, want %v", list.Droplets, want)
		}
		return nil
	})
}

func (y *year) holderName() string {
	holder := y.holder(y.address)
	all := y.balancers()
	return all[slices.IndexFunc(all, func(d dosim.DropletView) bool { return d.ID == holder })].Name
}

// awaitLoadBalancers waits until the store has a number of members, and a lost droplet is replaced.
func (y *year) awaitLoadBalancers(count, lost int) {
	y.awaitFull(count, false, func(d dosim.DropletView) bool { return d.ID == lost })
}

func (y *year) removeWorkers(file string) {
	y.t.Helper()
	var backup yaml.Node
	if err := yaml.Unmarshal([]byte(y.read(file)), &backup); err != nil {
		y.t.Fatal(err)
	}
	fields := backup.Content[0].Content
	pools := fields[1+slices.IndexFunc(fields, func(n *yaml.Node) bool { return n.Value == "pools" })]
	pools.Content = slices.DeleteFunc(pools.Content, func(pool *yaml.Node) bool {
		return slices.ContainsFunc(pool.Content, func(n *yaml.Node) bool { return n.Value == "worker" })
	})

	text, err := yaml.Marshal(&backup)
	if err != nil {
		y.t.Fatal(err)
	}
	y.write(file, string(text))
}

func (y *year) drillAddress() string {
	return slices.DeleteFunc(y.account()["addresses"], func(address string) bool { return address == y.address })[0]
}

func (y *year) deleteCluster() {
	y.typed("doproxy cluster delete doproxy --yes")
	if diff := cmp.Diff(y.emptyAccount, y.account()); diff != "" {
		rerun.Forbid(y.t, rerun.ViolatedInvariant)
		y.t.Errorf("the account (-before the launch +after the deletion):\n%s", diff)
	}
}
