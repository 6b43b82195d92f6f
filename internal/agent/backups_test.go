package agent_test

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/remote/bucket"
	"github.com/doproxy/doproxy/internal/testutil/s3test"
	"github.com/doproxy/doproxy/server/audit"
	"github.com/doproxy/doproxy/test/agenttest"
)

const backupFolder = "http://s3.test:9000/acme/shop"

// backupRig is a cluster with a bucket in simulated time. Package bucket and TestRunbooks use a real server.
type backupRig struct {
	secretRig
	keyFlag string

	mu      sync.Mutex
	objects map[string][]byte
	denied  string // an HTTP method
	putTime time.Duration
}

func runWithBucket(t *testing.T, o agenttest.Options, test func(c *backupRig)) {
	o.Env = s3test.Env
	runWithSecrets(t, o, func(cluster secretRig) {
		c := &backupRig{secretRig: cluster, keyFlag: " --recovery-key " + filepath.Join(t.TempDir(), "key"), objects: map[string][]byte{}}
		c.Serve("s3.test:9000", c)
		test(c)
	})
}

func (c *backupRig) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	if r.Method == http.MethodPut {
		var takes time.Duration
		c.locked(func() { takes = c.putTime })
		time.Sleep(takes)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch name := strings.TrimPrefix(r.URL.Path, "/acme/shop/"); {
	case r.Method == c.denied:
		w.WriteHeader(http.StatusForbidden)
	case r.Method == http.MethodPut:
		c.objects[name] = body
	case r.Method == http.MethodDelete:
		delete(c.objects, name)
		w.WriteHeader(http.StatusNoContent)
	case r.URL.Query().Has("location"):
		fmt.Fprint(w, "<LocationConstraint/>")
	case r.URL.Query().Has("prefix"):
		fmt.Fprint(w, "<ListBucketResult>")
		for name := range c.objects {
			fmt.Fprintf(w, "<Contents><Key>shop/%s</Key></Contents>", name)
		}
		fmt.Fprint(w, "</ListBucketResult>")
	default:
		w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
		w.Write(c.objects[name])
	}
}

func (c *backupRig) locked(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

func (c *backupRig) names() (all []string) {
	c.locked(func() { all = slices.Sorted(maps.Keys(c.objects)) })
	return all
}

func (c *backupRig) enable() { c.expect(0, "Verified", "", "backup enable "+backupFolder+c.keyFlag) }

func (c *backupRig) get(name string) string {
	return c.Doproxy(strings.Fields("backup download -f - " + backupFolder + "/" + name + c.keyFlag)...)
}

// expectCount checks the number of objects a minute from now.
func (c *backupRig) expectCount(want int) {
	c.t.Helper()
	if time.Sleep(time.Minute); len(c.names()) != want {
		c.t.Errorf("want %d objects, got %q", want, c.names())
	}
}

//test:tier full (slow)
func TestBackupsFollowChanges(t *testing.T) {
	runWithBucket(t, agenttest.Options{Nodes: 2}, func(c *backupRig) {
		c.createPool()
		c.expect(2, "https://ENDPOINT/BUCKET/FOLDER", "", "backup enable s3://acme"+c.keyFlag)
		c.enable()
		c.enable()
		c.Leader().Stop()
		c.expectCount(1)
		c.expect(0, "s ago (time: 2000-", "", "status")
		for _, command := range []string{"status -o json", "backup --allow-incomplete", "events -o json", "events --audit -o json", "store get settings"} {
			if out := c.expect(0, "", "", command); strings.Contains(out, c.State().Settings.Backups.SigningKey) {
				t.Errorf("%s shows the signing key", command)
			}
		}
		c.Doproxy("token", "create", "--name", "robot", "--role", "viewer")
		if c.expectCount(2); !strings.Contains(c.get(""), "robot") {
			t.Error("the newest backup lacks the token")
		}
		c.Skip(25 * time.Hour)
		c.expectCount(3)

		c.locked(func() { c.denied = http.MethodPut })
		c.expect(1, "AccessDenied", "", "backup enable --keep-days 7 "+backupFolder+c.keyFlag)
		c.Doproxy("verify", "--repair")
		time.Sleep(30 * time.Second)
		c.expect(0, "backup.failing", "", "status -o json")
		c.locked(func() { c.denied = "" })
		if c.expectCount(4); strings.Contains(fmt.Sprint(c.Conditions()), "backup.failing") {
			t.Error("the condition outlasts the failure")
		}
		c.expect(0, "Verified", "", "backup enable --keep-days 7 "+backupFolder+c.keyFlag)
		c.expect(0, "Nothing to restore", "", "restore --yes -f "+backupFolder+"/"+c.names()[0]+c.keyFlag) // keep_days stays
		c.Doproxy("backup", "disable")
		c.Doproxy("token", "create", "--name", "other", "--role", "viewer")
		c.expectCount(5)
	})
}

func TestBackupsExpire(t *testing.T) {
	runWithBucket(t, agenttest.Options{Nodes: 1}, func(c *backupRig) {
		aged := func(days int, uid string) string {
			return bucket.Backup{Time: time.Now().AddDate(0, 0, -days), UID: uid}.Name()
		}
		for _, name := range []string{"notes.txt", "audit-lb-1-1.log.age", aged(99, "other")} {
			c.objects[name] = nil
		}
		c.expect(2, "another cluster", "", "backup enable "+backupFolder+c.keyFlag)
		for days := 1; days < 40; days += 2 {
			c.objects[aged(days, c.State().Meta.UID)] = nil
		}
		c.expect(0, "Verified", "", "backup enable --keep-days 30 "+backupFolder+c.keyFlag)
		c.expectCount(3 + 15 + 1)
		c.Skip(60 * 24 * time.Hour)
		c.expectCount(3 + 10)
	})
}

//test:tier full (slow)
func TestBackupsSurviveRebuild(t *testing.T) {
	runWithBucket(t, bareNode, func(c *backupRig) {
		c.enable()
		c.createPool()
		c.expect(0, "", "A=hunter2", "deploy shop registry.test/shop:v2 --secrets-file -")
		time.Sleep(10 * time.Second) // the kept droplet gets its tag after the deploy has returned
		count, b := len(c.names()), c.State().Settings.Backups
		uid := c.loseEverything()
		c.Doproxy("apply", "-f", writeFile(t, fmt.Sprintf("backups: {url: %q, access_key_id: a, secret_access_key: b, recipient: %s, signing_key: %q}",
			b.URL, b.Recipient, b.SigningKey)))
		c.expectCount(count)
		c.expect(0, "from another cluster", "", "status")
		c.rebuild(uid)
		c.expectCount(count)
		c.expect(0, "has not been restored", "", "status")
		c.expect(0, "runs another release", "", "restore --yes -f "+backupFolder+"/"+c.names()[1]+c.keyFlag)
		c.expectCount(count)

		c.expect(0, "(uid "+uid+") from 2000-01-01T", "", "restore --yes -f "+backupFolder+c.keyFlag)
		c.expectCount(count + 1)
		c.Doproxy("scale", "shop=2")
		c.checkDroplets("A", "hunter2")
		c.Doproxy("verify")

		count = len(c.names())
		c.restartWithout("secret-keys/", "recovery-keys/")
		c.expectCount(count)
		c.expect(0, "would be incomplete", "", "status")
	})
}

// Every node is replaced twice: first without a bucket, then with one.
//
//test:tier full (slow)
func TestReplacementKeepsAuditLogs(t *testing.T) {
	runWithBucket(t, agenttest.Options{Launched: true, ReservedIP: true}, func(c *backupRig) {
		for _, n := range c.Nodes {
			n.Try("token", "create", "--name", "via-"+n.Name, "--role", "viewer")
		}
		resize := func(size string) {
			c.Doproxy("apply", "--no-wait", "-f", writeFile(t, "load_balancers: {count: 3, size: "+size+"}"))
			time.Sleep(15 * time.Minute)
		}
		resize("s-2vcpu-2gb")
		c.enable()
		resize("s-1vcpu-1gb")
		for _, n := range c.Nodes {
			log, path := c.get(bucket.AuditName(fmt.Sprintf("%s-%d.log", n.Name, n.Droplet()))), filepath.Join(t.TempDir(), "audit.log")
			os.WriteFile(path, []byte(log), 0o600)
			if report, err := audit.Verify(path, nil); err != nil || report.Problem != nil || !strings.Contains(log, "via-"+n.Name) {
				t.Errorf("the log of %s: %v, %v\n%s", n.Name, err, report.Problem, log)
			}
		}
	})
}

//test:tier full (slow)
func TestReplacementReportsLostAuditLog(t *testing.T) {
	runWithSecrets(t, agenttest.Options{Launched: true, ReservedIP: true}, func(c secretRig) {
		for _, n := range c.Nodes {
			n.Try("token", "create", "--name", "via-"+n.Name, "--role", "viewer")
			os.WriteFile(filepath.Join(n.Dir(), "audit-archive"), nil, 0o600) // no directory can be created there
		}
		old := c.Nodes[slices.IndexFunc(c.Nodes, func(n *agenttest.Node) bool { return n != c.Leader() })]
		c.Doproxy("apply", "-f", writeFile(t, "load_balancers: {count: 3}"))
		c.Doproxy("node", "replace", old.Name, "--yes", "--no-wait")
		if time.Sleep(15 * time.Minute); !old.IsExpelled() {
			t.Errorf("the failing copy blocks the removal: %v", c.Conditions())
		}
		c.expect(0, "backup.audit_lost", "", "events -o json")
	})
}

func TestEmptiedBucket(t *testing.T) {
	runWithBucket(t, agenttest.Options{Nodes: 1}, func(c *backupRig) {
		c.enable()
		c.locked(func() { clear(c.objects) })
		c.expect(1, "doproxy verify --repair", "", "backup enable "+backupFolder+c.keyFlag)
		c.Doproxy("verify", "--repair")
		c.expectCount(1)
		c.enable()
		c.restartWithout()
		c.Doproxy("verify")
		c.expectCount(1)
	})
}

func TestDownloadedBackup(t *testing.T) {
	runWithBucket(t, agenttest.Options{Nodes: 1}, func(c *backupRig) {
		c.enable()
		name, keyFile := c.names()[0], strings.Fields(c.keyFlag)[1]
		file := filepath.Join(t.TempDir(), name)
		c.locked(func() { os.WriteFile(file, c.objects[name], 0o600) })
		key, _ := os.ReadFile(keyFile)
		pasted := writeFile(t, strings.ReplaceAll(string(key), "\n", " \r\n  "))
		c.expect(2, "add --recovery-key", "", "restore --yes -f "+file)
		c.expect(0, "Verified the backup", "", "restore --yes -f "+file+" --recovery-key "+pasted)
		c.expect(2, "is the recovery key", "", "backup download "+backupFolder+" -f "+keyFile+c.keyFlag)
		os.Rename(file, file+".age")
		c.expect(2, "it was renamed", "", "restore --yes -f "+file+".age"+c.keyFlag)
	})
}

func TestNewRecoveryKeyDuringABackup(t *testing.T) {
	runWithBucket(t, agenttest.Options{Nodes: 1}, func(c *backupRig) {
		c.enable()
		c.locked(func() { c.putTime = 6 * time.Second })
		c.Doproxy("token", "create", "--name", "robot", "--role", "viewer")
		time.Sleep(8 * time.Second)
		c.keyFlag += ".new"
		c.enable()
		c.expectCount(3)
	})
}
