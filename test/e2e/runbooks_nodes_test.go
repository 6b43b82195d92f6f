package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/doproxy/doproxy/cloud/dosim/machine"
)

const (
	nodeConfig = "/etc/doproxy/doproxy.yml"
	comeAndGo  = "Manage members"
	routine    = "routine"
)

// nodeRunbooks change load balancers while the store keeps its quorum.
var nodeRunbooks = []runbook{
	{name: "drain, reboot, new units", sections: []string{"Drain and restart a node", "Update systemd units"}, column: routine, run: drainAndReboot},
	{name: "restart an agent", sections: []string{"Restart only the agent"}, column: routine, run: func(e *everything) {
		e.operator("doproxy node restart lb-2", "lb-2", e.byRole()[0].name)
	}},
	{name: "another leader", sections: []string{comeAndGo}, column: routine, run: func(e *everything) {
		e.operator("doproxy cluster step-down")
	}},
	{name: "a member's address changes", sections: []string{comeAndGo}, column: routine, run: func(e *everything) {
		e.moveMember(e.byRole()[0], "7478")
	}},
	{name: "a member's disk is emptied", sections: []string{comeAndGo}, column: routine, run: func(e *everything) {
		all := e.byRole()
		e.emptyDisk(all[0])
		e.rejoin(all[1], all[0])
	}},
	{name: "a member is removed and comes back", sections: []string{comeAndGo}, column: routine, run: func(e *everything) {
		all := e.byRole()
		e.agree(all[1], "doproxy cluster member delete lb-3", "lb-3", all[0].name)
		e.rejoin(all[1], all[0])
	}},
	{name: "leave and join", sections: []string{"Add or replace a node"}, column: routine, run: func(e *everything) {
		all := e.byRole()
		e.agree(all[0], "doproxy leave")
		e.root(all[0], e.root(all[1], "", "doproxy cluster token"), "doproxy setup --join")
	}},
	{name: "DigitalOcean token", sections: []string{"Rotate the DigitalOcean token", "The token belongs to another account"}, column: routine,
		run: func(e *everything) {
			e.operator("doproxy pause")
			e.operator("doproxy cluster rotate-token", "doproxy", "echo "+nextToken+" | doproxy")
			b := e.byRole()[0]
			e.sh(b, "echo "+nextToken+" >"+e.written("/etc/doproxy/token"))
			e.restartAgent(b)
			e.operator("doproxy resume")
		}},
	{name: "upgrade", sections: []string{"Upgrade the nodes", "Uninstall the package"}, column: routine, run: upgradePackage},
	{name: "upgraded node is purged", sections: []string{"Uninstall the package", launched}, column: routine, may: machinesLost,
		run: func(e *everything) {
			b := e.byRole()[2]
			e.root(b, "y", "apt-get purge doproxy")
			e.sh(b, "! ls -d /etc/haproxy/doproxy.cfg* && ! ls -d /var/lib/doproxy-certificates")
			e.destroy(b)
			e.operator("doproxy launch --name NAME", "NAME", "doproxy")
		}},
	{name: "a key has leaked", sections: []string{"Respond to a leaked key", "Rotate the API CA"}, column: routine, run: func(e *everything) {
		b, alice := e.balancers()[0], filepath.Join(e.home, "alice")
		e.root(b, "", "doproxy cluster rotate-ca")
		e.operator("doproxy client-cert renew")
		e.must("--server", b.public+":7475", "--ca-file", alice+"/ca.crt", "--cert-file", alice+"/alice.crt", "--key-file", alice+"/alice.key",
			"certs", "renew")
		e.agree(b, "doproxy client-cert retire")
	}},
}

func (e *everything) emptyDisk(b balancer) {
	e.t.Helper()
	e.sh(b, "systemctl stop doproxy; find /var/lib/doproxy -mindepth 1 -delete; systemctl start doproxy")
}

// rejoin has a load balancer join the store of a member.
func (e *everything) rejoin(member, joiner balancer) {
	e.t.Helper()
	e.await(member, "doproxy cluster member list")
	e.root(joiner, e.root(member, "", "cluster token", "cluster", "doproxy cluster"), "cluster join -", "cluster", "doproxy cluster")
}

// restartAgent restarts an agent, and waits until it follows the store again.
func (e *everything) restartAgent(b balancer) {
	e.t.Helper()
	e.sh(b, "systemctl restart doproxy")
	e.await(b, "curl -sf http://127.0.0.1:7476/readyz")
}

// moveMember gives a member of the store another port.
func (e *everything) moveMember(b balancer, port string) {
	e.t.Helper()
	e.written("raft.address")
	e.sh(b, "sed -i '/^raft:/d' "+nodeConfig+"; echo 'raft: {address: \""+b.private+":"+port+"\"}' >>"+nodeConfig+
		"; systemctl restart doproxy")
}

func drainAndReboot(e *everything) {
	b := e.byRole()[0]
	e.operator(`doproxy node drain lb-2 --reason "kernel update"`, "lb-2", b.name)
	e.check(b.Reboot(e.t.Context()))
	e.check(b.WaitReady(e.t.Context()))
	e.check(exec.CommandContext(e.t.Context(), "cp", "-r", "../../deploy", b.Path("/root/deploy")).Run())
	e.sh(b, "cp -r /root/deploy /tmp/")
	e.root(b, "", "cd /tmp/deploy && ./doproxy-node-setup", "./", "METADATA_URL="+machine.MetadataURL+" ./")
	for _, command := range []string{
		"install -m 644 doproxy.service doproxy-check.socket doproxy-check@.service /etc/systemd/system/",
		"install -D -m 644 haproxy-override.conf /etc/systemd/system/haproxy.service.d/doproxy.conf",
		"systemctl daemon-reload && systemctl restart doproxy-check.socket haproxy doproxy",
	} {
		e.sh(b, "cd /tmp/deploy; "+e.written(command))
	}
	e.operator("doproxy node undrain lb-2", "lb-2", b.name)
}

func upgradePackage(e *everything) {
	e.operator("doproxy backup --secrets -f before-upgrade.yml")
	e.operator("doproxy upgrade doproxy_*_amd64.deb", "doproxy_*_amd64.deb", debianPackage(e.t)+" --min-healthy 1s")
	e.operator("doproxy node restart --all")
	files, _ := filepath.Glob(filepath.Join(program(e.t, "package"), "doproxy_*.deb"))
	for _, b := range e.balancers() {
		for _, file := range files {
			data, err := os.ReadFile(file)
			e.check(err)
			_, err = e.try(b, string(data), "cat >/tmp/"+filepath.Base(file))
			e.check(err)
		}
	}
	install := func(b balancer) {
		e.root(b, "", "apt-get install -y /tmp/doproxy_*_amd64.deb", "amd64", strings.TrimSpace(e.sh(b, "dpkg --print-architecture")))
	}
	for _, b := range e.balancers() {
		install(b)
	}
	for _, b := range e.balancers() {
		e.await(b, "! systemctl is-active doproxy-upgrade && doproxy verify")
	}
	b := e.byRole()[0]
	e.root(b, "y", "apt-get remove doproxy")
	install(b)
}
