package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/digitalocean/godo"
)

const (
	hubEtcd     = "http://198.18.0.1:2379"
	unreadable  = "A record is quarantined"
	backupTitle = "Backup and restore"
	moving      = "Migrate between stores"
)

// storeRunbooks repair records, and move the inventory to etcd and back.
var storeRunbooks = func() []runbook {
	var stopEtcd func()
	return []runbook{
		{name: "backup and restore", sections: []string{backupTitle}, column: routine, run: func(e *everything) {
			e.operator("doproxy backup --secrets -f doproxy-backup.yml")
			e.must("apply", "-f", e.write("limits.yml", "limits: {cost_hourly: 2}"))
			e.must("traffic", "web", "--rollback")
			e.operator("doproxy restore -f doproxy-backup.yml")
			e.operator("doproxy restore -f doproxy-backup.yml")
		}},
		{name: "etcd: migrate there", sections: []string{moving}, column: "migrate", run: func(e *everything) {
			stopEtcd = e.startEtcd("etcd")
			for _, b := range e.balancers() {
				e.sh(b, "printf '"+e.written("store: raft")+"\\netcd: {endpoints: [\""+hubEtcd+"\"]}\\n' >>"+nodeConfig)
				e.restartAgent(b)
			}
			e.migrate("raft", "etcd")
		}},
		{name: "etcd: unreadable records", sections: []string{unreadable, backupTitle}, column: routine, run: func(e *everything) {
			b := e.balancers()[0]
			e.copyBackup(b)
			e.deleteUnreadable(b, "droplets/db/db-0")
			for _, key := range []string{"pools/web", "settings", "acme"} {
				e.deleteUnreadable(b, key)
				e.agree(b, "doproxy restore -f backup.yml")
			}
		}},
		{name: "etcd: repaired record", sections: []string{unreadable}, column: routine, run: func(e *everything) {
			const key = "/doproxy/default/pools/web"
			e.write("fixed.json", e.hub.Run(program(e.t, "etcdctl"), "--endpoints", hubEtcd, "get", "--print-value-only", key))
			e.damage(e.balancers()[0], "pools/web")
			e.operator(`etcdctl put KEY "$(cat fixed.json)"`, "KEY", key)
		}},
		{name: "etcd: unreadable meta", sections: []string{unreadable, lostStore}, column: routine, run: func(e *everything) {
			b := e.balancers()[0]
			e.deleteUnreadable(b, "meta")
			e.rebuild(b, e.uid(b))
		}},
		{name: "etcd: foreign droplet", sections: []string{"A record points to a foreign droplet"}, column: routine, run: deleteForeignRecord},
		{name: "etcd: compact", sections: []string{"The store is read-only"}, column: routine, run: func(e *everything) {
			revision := e.written(`REVISION=$(etcdctl endpoint status -w json | grep -o '"revision":[0-9]*' | head -n 1 | cut -d: -f2)`)
			e.operator(`etcdctl compact "$REVISION"`, "etcdctl", revision+"; etcdctl")
			e.operator("etcdctl defrag")
			e.operator("etcdctl alarm disarm")
		}},
		{name: "etcd: old snapshot", sections: []string{"Restore a snapshot"}, column: "recover", run: func(e *everything) {
			e.hub.Run(program(e.t, "etcdctl"), "--endpoints", hubEtcd, "snapshot", "save", filepath.Join(e.home, "old.db"))
			e.startRenewal()() // the snapshot has older certificates
			stopEtcd()
			e.operator("etcdutl snapshot restore FILE --bump-revision 1000000000 --mark-compacted", "FILE", "old.db")
			stopEtcd = e.startEtcd("default.etcd")
			e.await(e.balancers()[0], "doproxy verify")
			for _, size := range []string{"web=2", "api=1", "db=1"} {
				e.operator("doproxy scale web N", "web N", size)
			}
		}},
		{name: "etcd: lost", sections: []string{lostStore}, column: "rebuild", run: func(e *everything) {
			stopEtcd()
			stopEtcd = e.startEtcd("empty.etcd")
			b := e.balancers()[0]
			e.await(b, "doproxy rebuild --from-cloud --dry-run --uid "+e.uid(b))
			e.rebuild(b, e.uid(b))
		}},
		{name: "etcd: migrate back", sections: []string{moving, "Form the integrated store"}, column: "migrate", run: func(e *everything) {
			for _, b := range e.balancers() {
				e.moveMember(b, "7477")
				e.await(b, "curl -sf http://127.0.0.1:7476/readyz")
			}
			e.await(e.balancers()[0], "doproxy cluster member list")
			e.migrate("etcd", "raft")
		}},
	}
}()

// startEtcd runs etcd in the hub, with its data in a folder of the laptop.
func (e *everything) startEtcd(dir string) (stop func()) {
	e.t.Helper()
	ctx, cancel := context.WithCancel(e.t.Context())
	cmd := e.hub.Command(ctx, program(e.t, "etcd"), "--data-dir", filepath.Join(e.home, dir), "--listen-client-urls", hubEtcd,
		"--advertise-client-urls", hubEtcd)
	cmd.Env, cmd.WaitDelay = os.Environ(), time.Second
	e.check(cmd.Start())
	stop = func() {
		cancel()
		_ = cmd.Wait() // it was killed
	}
	e.t.Cleanup(stop)
	eventually(e.t, "etcd responds", func() error {
		_, err := capture(e.hub.Command(e.t.Context(), "curl", "-sSf", hubEtcd+"/health"))
		return err
	})
	return stop
}

func (e *everything) migrate(from, to string) {
	e.t.Helper()
	e.operator("doproxy store migrate --from etcd --to raft", "etcd", from, "raft", to)
	for _, b := range e.balancers() {
		e.sh(b, "sed -i 's/^store: .*/store: "+to+"/' "+nodeConfig+"; systemctl restart doproxy")
	}
}

// damage makes a record in etcd unreadable, and waits until a load balancer reports that.
func (e *everything) damage(b balancer, key string) {
	e.t.Helper()
	e.hub.Run(program(e.t, "etcdctl"), "--endpoints", hubEtcd, "put", "/doproxy/default/"+key, "{")
	e.await(b, "doproxy status | grep -q "+key)
}

// deleteUnreadable damages a record, and deletes it as the docs say.
func (e *everything) deleteUnreadable(b balancer, key string) {
	e.t.Helper()
	e.damage(b, key)
	e.agree(b, "doproxy store delete KEY", "KEY", key)
}

func deleteForeignRecord(e *everything) {
	other, _, err := e.cloud.API.Droplets.Create(e.t.Context(), &godo.DropletCreateRequest{
		Name: "db-9", Region: "nyc3", Size: "s-1vcpu-1gb", Image: godo.DropletCreateImage{Slug: "ubuntu-24-04-x64"},
	})
	e.check(err)
	eventually(e.t, "the droplet is found", func() error {
		_, _, err := e.cloud.API.Droplets.Get(e.t.Context(), other.ID)
		return err
	})
	const created = "2020-01-01T00:00:00Z"
	record := fmt.Sprintf(`{"name":"db-9","pool":"db","phase":"deleting","id":%d,"since":%q,"created":%[2]q}`, other.ID, created)
	e.hub.Run(program(e.t, "etcdctl"), "--endpoints", hubEtcd, "put", "/doproxy/default/droplets/db/db-9", record)
	b := e.balancers()[0]
	e.await(b, "doproxy status | grep -q 'store delete droplets/db/db-9'")
	e.agree(b, "doproxy store delete droplets/POOL/NAME", "POOL/NAME", "db/db-9")
	_, err = e.cloud.API.Droplets.Delete(e.t.Context(), other.ID) // it fails if doproxy has deleted the droplet
	e.check(err)
}
