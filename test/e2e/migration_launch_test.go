package e2e

import (
	"errors"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/cloud/dosim/machine/machinetest"
	"github.com/doproxy/doproxy/internal/cli"
)

var (
	migrationLaunch = runBlock(migratingPage, "Move to new load balancers", 0)
	migrationTest   = runBlock(migratingPage, "Move to new load balancers", 1)
	migrationClose  = runBlock(migratingPage, "Move to new load balancers", 2)
)

// TestMigrationByLaunch follows docs/migrating.md from the script to three load balancers on etcd, under load through both addresses.
//
//test:schedule alone (one lost request fails it)
//test:tier release
//test:part etcd
func TestMigrationByLaunch(t *testing.T) {
	moveSite(t, namesake, func(user *etcdSite) string {
		said := user.confirmed(user.guide(migrationLaunch))
		user.wantIn(said, "curl http://"+user.account()["addresses"][0]+"/")
		user.wantIn(user.typed(user.guide(migrationLaunch)), "droplet close")
		user.checkMembers(3)
		return said
	})
}

// TestMigrationByLaunchOnRaft is TestMigrationByLaunch with the built-in store.
//
//test:schedule alone (one lost request fails it)
//test:tier release
//test:part machines
func TestMigrationByLaunchOnRaft(t *testing.T) {
	moveSite(t, namesake, func(user *etcdSite) string { return user.confirmed("doproxy launch doproxy.yml") })
}

// TestMigrationByImport launches a cluster without the inventory, and imports that afterwards.
//
//test:schedule alone (one lost request fails it)
//test:tier release
//test:part etcd
func TestMigrationByImport(t *testing.T) {
	moveSite(t, "auto-nginx-1", func(user *etcdSite) string {
		user.typed("mv inventory droplets; : >inventory")
		return user.confirmed(user.guide(migrationLaunch)) + user.typed("doproxy droplet import --yes droplets 2>&1")
	})
}

// namesake is the name of the first droplet, which the script reuses after a delete. Only launch renames it.
const namesake = "auto-nginx-0"

// moveSite moves a site of the script under load, and then closes its droplets. second is the name of its second droplet. begin starts
// the new cluster, and returns its output.
func moveSite(t *testing.T, second string, begin func(user *etcdSite) string) {
	t.Helper()
	withoutLag := func(o *dosim.Options) { o.GetLag = 0 } // the script's droplets are read as soon as they are created
	user := &etcdSite{launchedSite: launchedSite{laptop: newLaptopWith(t, withoutLag)}}
	s := newScriptSite(t, user.cloud)
	old := s.boot("old-lb")[0]
	s.serveByScript(old, "auto-nginx-0")
	backend := s.addMachineBackend(old, second)
	for _, name := range []string{"doproxy.yml", "inventory", "user-data.yml", "haproxy.cfg"} {
		user.write(name, old.Run("cat", scriptDirectory+"/"+name)+"\n")
	}
	reachBackend := func() error {
		return old.Command(t.Context(), "curl", "-fsS", "--max-time", "5", "http://"+backend+"/").Run()
	}
	stopOld := s.watch(old)

	said := begin(user)
	user.address = user.account()["addresses"][0]
	stopNew := s.watchAddress(user.address)
	user.wantIn(said, "http://"+user.address)
	user.wantIn(said, "droplet close")
	user.typed(user.guide(migrationTest))

	user.wantIn(user.typed("doproxy status || true"), "still open")
	user.wantIn(user.wantExit(cli.ExitRefused, "doproxy droplet delete auto-nginx-1"), "strands the old load balancer")
	time.Sleep(75 * time.Second) // the leader looks at new droplets within a minute
	if err := reachBackend(); err != nil {
		t.Errorf("from the old machine to an open droplet: got %v, want a response", err)
	}
	s.checkNoneFails(stopOld())

	user.wantIn(user.typed(user.guide(migrationClose)), "closed")
	eventually(t, "the droplet is closed to the old machine", func() error {
		if reachBackend() == nil {
			return errors.New("got a response, want none")
		}
		return nil
	})
	s.checkNoneFails(stopNew())
}

// addMachineBackend adds a whole machine to the script's site, because firewalls filter only those. It returns its private address.
func (s *scriptSite) addMachineBackend(balancer *machinetest.Machine, name string) string {
	s.Helper()
	id := s.create("debian-13-x64", name)[0]
	_, m := s.cloud.Await(id)
	m.Run("apt-get", "install", "-y", "nginx")
	d, _, err := s.cloud.API.Droplets.Get(s.Context(), id)
	if err != nil {
		s.Fatal(err)
	}
	address, _ := d.PrivateIPv4()

	line := fmt.Sprintf("  server www-%d %s:80 check # id:%[1]d, hostname:%[3]s", id, address, name)
	s.mustType(balancer, "", "echo "+strconv.Itoa(id)+" >>inventory; echo '"+line+"' >>haproxy.cfg\n"+
		"cp haproxy.cfg /etc/haproxy/haproxy.cfg; systemctl reload haproxy")
	return address
}
