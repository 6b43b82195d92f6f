package etcdhost

import (
	"context"
	"encoding/json"
)

// fenceFile is a drop-in that keeps the service from starting for as long as the file exists, also after a reboot.
const fenceFile = unitFile + ".d/fenced.conf"

const fenceScript = uninterrupted + `[ -e ` + unitFile + ` ] || exit 0
mkdir -p ` + unitFile + `.d
cat >` + fenceFile + ` <<END
# Written by doproxy launch: etcd was recovered without this member. Run launch again to add it.
[Unit]
ConditionPathExists=!` + fenceFile + `
END
sync
systemctl daemon-reload
systemctl stop doproxy-etcd`

const liftFence = "rm -f " + fenceFile + "; systemctl daemon-reload"

// Fence stops the member until it is configured again or recovered. It keeps the data.
func (h Host) Fence(ctx context.Context) error {
	_, err := h.run(ctx, "stopping etcd", fenceScript, nil)
	return err
}

// whileStopped begins a script that needs the database, which a running member locks.
const whileStopped = uninterrupted + "trap 'systemctl start doproxy-etcd' EXIT; systemctl stop doproxy-etcd\n"

// ReadRevision restarts a member that has no quorum, and returns the revision of its database, or 0 if that is missing or damaged.
func (h Host) ReadRevision(ctx context.Context) (int64, error) {
	const script = whileStopped + "etcdutl snapshot status -w json " + database + " || echo {}"
	out, err := h.run(ctx, "reading etcd's database", script, nil)
	if err != nil {
		return 0, err
	}

	var status struct{ Revision int64 }
	err = json.Unmarshal([]byte(out), &status)
	return status.Revision, err
}

// recoverScript restores the member's own database as a snapshot. The new cluster ID locks out the old members. The higher revision makes
// the agents read everything again, because they may have seen changes that this member lacks.
const recoverScript = whileStopped + `. ` + envFile + `
data=` + dataDir + `
rm -rf $data.new $data.former
etcdutl snapshot restore ` + database + ` --skip-hash-check --bump-revision 1000000000 --mark-compacted --data-dir $data.new \
	--name $ETCD_NAME --initial-advertise-peer-urls $ETCD_INITIAL_ADVERTISE_PEER_URLS \
	--initial-cluster $ETCD_NAME=$ETCD_INITIAL_ADVERTISE_PEER_URLS --initial-cluster-token $(cat /proc/sys/kernel/random/uuid)
chown -R etcd: $data.new
mv $data $data.former
mv $data.new $data
` + liftFence

// Recover makes this member the only one of a new etcd cluster, with the data that it has.
func (h Host) Recover(ctx context.Context) error {
	_, err := h.run(ctx, "restoring etcd's database", recoverScript, nil)
	return err
}
