package e2e

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

const (
	launched  = "Launch a cluster"
	lostStore = "The store is lost"
	recovery  = "Recover from a lost quorum"
)

// disasterRunbooks lose load balancers, the quorum or the whole store.
var disasterRunbooks = []runbook{
	{name: "one is lost", sections: []string{launched}, column: routine, may: machinesLost, run: func(e *everything) {
		e.destroy(e.byRole()[0])
		e.operator("doproxy launch --name NAME", "NAME", "doproxy")
	}},
	{name: "five load balancers and back", sections: []string{launched, "Add or replace a node"}, column: routine, may: machinesLost,
		run: func(e *everything) {
			e.operator("doproxy launch --name NAME --nodes 5", "NAME", "doproxy")
			all := e.balancers()
			for _, b := range all {
				eventually(e.t, b.name+" serves", func() error { return e.visit(b.public) })
			}
			e.must("pause") // or the leader replaces them
			for _, b := range all[3:] {
				e.destroy(b)
				e.agree(all[0], "doproxy cluster member delete lb-3", "lb-3", b.name)
			}
			e.must("apply", "--no-wait", "-f", e.write("count.yml", "load_balancers: {count: 3}"))
			e.must("resume")
			e.operator("doproxy launch --name NAME", "NAME", "doproxy --nodes 3")
		}},
	{name: "recover", sections: []string{recovery, launched}, column: "recover", may: machinesLost, run: func(e *everything) {
		all := e.byRole()
		e.destroy(all[0], all[1])
		e.recover(all[2])
		e.operator("doproxy launch --name NAME", "NAME", "doproxy")
	}},
	{name: "launch recovers", sections: []string{"Two of three load balancers are lost"}, column: "recover", may: machinesLost,
		run: func(e *everything) {
			all := e.byRole()
			e.powerOff(all[0], all[1])
			e.check(os.Remove(filepath.Join(e.home, ".config/doproxy/clusters/doproxy/launch.json"))) // as on a colleague's machine
			e.t.Log(e.operator("doproxy launch --name NAME", "NAME", "doproxy shop.yml"))
		}},
	{name: "all addresses change", sections: []string{comeAndGo, recovery}, column: "recover", run: func(e *everything) {
		all := e.byRole()
		for _, b := range all {
			e.sh(b, "systemctl stop doproxy")
		}
		for _, b := range all {
			e.moveMember(b, "7479")
		}
		e.recover(all[0])
		e.rejoin(all[0], all[1])
		e.rejoin(all[0], all[2])
	}},
	{name: "a new store by mistake", sections: []string{comeAndGo}, column: routine, may: siteIsOffline, run: func(e *everything) {
		all := e.byRole()
		e.emptyDisk(all[2])
		e.root(all[2], "", "cluster init --force", "cluster", "doproxy cluster")
		e.root(all[2], e.sh(all[0], "doproxy cluster token"), "doproxy cluster join --abandon -")
	}},
	{name: "rebuild", sections: []string{lostStore, comeAndGo, "Form the integrated store"}, column: "rebuild", run: func(e *everything) {
		all := e.balancers()
		for _, b := range all {
			e.sh(b, "systemctl stop doproxy")
		}
		for _, b := range all {
			e.sh(b, "mv "+e.written("/var/lib/doproxy/raft")+" \"$(mktemp -d)\"; systemctl start doproxy")
		}
		e.root(all[0], "", "doproxy cluster init")
		e.rejoin(all[0], all[1])
		e.rejoin(all[0], all[2])
		e.rebuild(all[0], e.uid(all[0]))
	}},
	{name: "all are lost, and the bucket is left", sections: []string{"All load balancers are lost"}, column: "restore",
		may: siteIsOffline, prepare: releaseWithBackups, run: restoreFromBucket},
	{name: "all are lost", sections: []string{"All load balancers are lost", "Changes since the backup", backupTitle}, column: "restore",
		may: siteIsOffline, run: loseAll},
}

func (e *everything) recover(b balancer) {
	e.t.Helper()
	e.root(b, "", "systemctl stop doproxy")
	e.root(b, "", "doproxy cluster recover --config /etc/doproxy/doproxy.yml ")
	e.root(b, "", "doproxy cluster recover --config /etc/doproxy/doproxy.yml --yes")
	e.root(b, "", "systemctl start doproxy")
}

// uid returns the cluster's uid as a node's disk has it.
func (e *everything) uid(b balancer) string {
	e.t.Helper()
	return e.sh(b, `sed 's/.*"meta":{"uid":"\([^"]*\)".*/\1/' /var/lib/doproxy/inventory.json`)
}

func (e *everything) rebuild(b balancer, uid string) {
	e.t.Helper()
	e.root(b, "", "doproxy rebuild --from-cloud --uid UID", "UID", uid+" --dry-run")
	e.agree(b, "doproxy rebuild --from-cloud --uid UID", "UID", uid)
}

func loseAll(e *everything) {
	e.operator("doproxy backup --secrets -f doproxy-backup.yml", "doproxy-backup", "backup")
	e.backdate("backup.yml")
	all := e.byRole()
	e.powerOff(all...)
	e.destroy(all[1:]...)
	e.check(os.RemoveAll(filepath.Join(e.home, ".config/doproxy")))
	const command = "doproxy launch --name NAME --backup backup.yml shop.yml"
	out := e.operator(command, "NAME", "doproxy")
	if text := strings.Join(strings.Fields(out), " "); !strings.Contains(text, "runs another release") ||
		!strings.Contains(text, "pool db: it was not restored") || !strings.Contains(text, "The recovery is incomplete") {
		e.t.Errorf("the changes since the backup are not reported:\n%s", out)
	}
	e.check(e.checkRules(balancer{public: e.address})) // the backup's pools serve
	e.operator("doproxy apply -f FILE", "FILE", "current.yml")
	if out := e.operator(command, "NAME", "doproxy"); !strings.Contains(out, "--backup is not used") {
		e.t.Errorf("the second run:\n%s", out)
	}
}

// backdate turns a backup into one from before pool db and the last release of pool api. It saves their present form as current.yml.
func (e *everything) backdate(file string) {
	data, err := os.ReadFile(filepath.Join(e.home, file))
	e.check(err)
	pool := func(name string) []byte {
		return regexp.MustCompile(`(?m)^  - name: ` + name + `\n(    .*\n)+`).Find(data)
	}
	e.write("current.yml", "pools:\n"+string(pool("api"))+string(pool("db")))
	e.write(file, strings.NewReplacer(string(pool("db")), "", "password: api-secret", "password: previous").Replace(string(data)))
}

// powerOff cuts the power of load balancers, and waits until DigitalOcean reports that.
func (e *everything) powerOff(all ...balancer) {
	e.t.Helper()
	for _, b := range all {
		_, _, err := e.cloud.API.DropletActions.PowerOff(e.t.Context(), b.id)
		e.check(err)
	}
	for _, b := range all {
		eventually(e.t, b.name+" is off", func() error {
			d, _, err := e.cloud.API.Droplets.Get(e.t.Context(), b.id)
			if err == nil && (d.Status != "off" || b.IsOn()) {
				err = errors.New("it still runs")
			}
			return err
		})
	}
}

// copyBackup makes a backup on the laptop, and copies it to a load balancer as /root/backup.yml.
func (e *everything) copyBackup(b balancer) {
	e.t.Helper()
	e.operator("doproxy backup --secrets -f doproxy-backup.yml")
	data, err := os.ReadFile(filepath.Join(e.home, "doproxy-backup.yml"))
	e.check(err)
	e.check(os.WriteFile(b.Path("/root/backup.yml"), data, 0o600))
}
