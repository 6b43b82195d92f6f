package etcdhost

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/doproxy/doproxy/internal/model/etcdrepair"
)

// inspectScript prints the member's state and, if it responds, its member list. It asks the peer port for that list, because a member
// that has started without a quorum does not serve clients.
const inspectScript = `report() { printf '%s\n%s' "$1" "${2:-[]}"; exit; }
[ -d ` + dataDir + `/member/wal ] || report '` + string(etcdrepair.WithoutData) + `'
[ ! -e ` + fenceFile + ` ] || report ` + string(etcdrepair.Fenced) + `
case $(systemctl is-active doproxy-etcd) in inactive | failed) report ` + string(etcdrepair.Stopped) + ` ;; esac

state=` + string(etcdrepair.Leaderless) + `
if ` + quorumCheck + ` >/dev/null 2>&1; then state=` + string(etcdrepair.Voting) + `; fi
. ` + envFile + `
members=$(curl -sf --http1.1 --noproxy '*' --max-time 5 --cacert ` + CAFile + ` --cert ` + CertFile + ` --key ` + KeyFile + ` \
	"$ETCD_INITIAL_ADVERTISE_PEER_URLS/members") || report ` + string(etcdrepair.Failing) + `
report $state "$members"`

// Inspect returns the state of the member, and changes nothing.
func (h Host) Inspect(ctx context.Context) (etcdrepair.Machine, error) {
	m := etcdrepair.Machine{Name: h.Name, PeerURL: h.PeerURL()}
	out, err := h.run(ctx, "inspecting etcd", inspectScript, nil)
	if err != nil {
		return m, err
	}

	state, members, _ := strings.Cut(out, "\n")
	m.State = etcdrepair.State(state)
	if err := json.Unmarshal([]byte(members), &m.Members); err != nil {
		return m, fmt.Errorf("%s: reading etcd's member list: %w", h.Name, err)
	}
	return m, nil
}
