package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/auth/authority"
	"github.com/doproxy/doproxy/server/internal/storeservice"
	"github.com/doproxy/doproxy/server/quota"
	"github.com/doproxy/doproxy/webhook"
)

// Options are a server's dependencies. All are needed but Target, those of the
// store's own service and the durations.
type Options struct {
	Cluster string // name of the cluster
	Node    string // name of this node
	Store   inventory.Store
	Leaser  inventory.Leaser
	Keys    inventory.Keys
	Mirror  Mirror
	Journal Journal
	Local   Local
	Logger  *slog.Logger

	// Target, if not nil, tells which node an address would go to if an operator
	// asked for it: to, or any other than now if that is inventory.AnyNode. Its
	// error says for people why none can have it. It does not block.
	Target func(st *inventory.State, address netip.Addr, to string) (node string, err error)

	// Conditions, if not nil, are what stands at this node and may be missing in the
	// store.
	Conditions func() []inventory.Condition

	// Trail is the node's audit trail; nil keeps none.
	Trail Trail

	// Account is nil on a node that has no token of the cloud.
	Account Account

	// Preflight asks the cloud what would keep the next droplets of pools from being made or reached. It is nil on a node that has no
	// token of the cloud.
	Preflight func(ctx context.Context, st *inventory.State, pools ...*inventory.Pool) ([]inventory.Condition, error)

	// Webhooks sends test events.
	Webhooks webhook.Sender

	// PageURL is where the node's page is, without a slash at its end; empty if it has none.
	PageURL string

	// StoreName is "etcd" or "raft". Empty is "etcd".
	StoreName string
	// StoreAdmin and Migrator are nil on a node that has no raft.address.
	StoreAdmin StoreAdmin
	Migrator   Migrator

	// Quotas bound what each caller may ask of this node; nil is quota.DefaultLimits.
	Quotas *quota.Quotas
	// Roles are those of callers whom no token identifies; nil is auth.DefaultRoles.
	Roles auth.Roles
	// Worker is the user of HAProxy's workers, to whom no role is given; empty if they have none of their own.
	Worker string

	// Sealer keeps the key of the API's authority; nil is a store that keeps secrets as they are.
	Sealer inventory.Sealer
	// Certificate is what the node shows on its TLS listeners, and trusts there; nil without such listeners.
	Certificate *authority.NodeCertificate
	// OnAuthorities, if not nil, takes what the node's report has of the API's authorities, whenever that is something else: see
	// inventory.Node. It does not block.
	OnAuthorities func(inventory.NodeAuthorities)

	// CallTimeout bounds each call to the store. Zero is 5 s.
	CallTimeout time.Duration
	// ReloadTimeout bounds a reload, also one of all nodes, and a verify. Zero is 60 s.
	ReloadTimeout time.Duration
	// VerifyConditions are the types of conditions that a verify reports as differences while they are active.
	VerifyConditions []inventory.EventType
	// ShutdownTimeout is how long calls may end by themselves. Zero is 10 s.
	ShutdownTimeout time.Duration
}

// Validate says which options are missing.
func (o *Options) Validate() error {
	var errs []error
	need := func(ok bool, what string) {
		if !ok {
			errs = append(errs, errors.New("server: Options."+what+" is missing"))
		}
	}
	if err := inventory.ValidName(o.Cluster); err != nil {
		errs = append(errs, err)
	}
	if err := inventory.ValidName(o.Node); err != nil {
		errs = append(errs, err)
	}
	need(o.Store != nil, "Store")
	need(o.Leaser != nil, "Leaser")
	need(o.Keys.Prefix() != "", "Keys")
	need(o.Mirror != nil, "Mirror")
	need(o.Journal != nil, "Journal")
	need(o.Local != nil, "Local")
	need(o.Logger != nil, "Logger")
	if o.StoreName != "" && !storeservice.IsKind(o.StoreName) {
		errs = append(errs, fmt.Errorf("server: Options.StoreName is %q: want %s", o.StoreName, storeservice.Kinds))
	}
	return errors.Join(errs...)
}

func (o *Options) setDefaults() {
	if o.Conditions == nil {
		o.Conditions = func() []inventory.Condition { return nil }
	}
	if o.Roles == nil {
		o.Roles = auth.DefaultRoles
	}
	if o.Sealer == nil {
		o.Sealer = inventory.PlainSealer{}
	}
	if o.OnAuthorities == nil {
		o.OnAuthorities = func(inventory.NodeAuthorities) {}
	}
	if o.Quotas == nil {
		o.Quotas = quota.New(quota.DefaultLimits)
	}
	o.StoreName = cmp.Or(o.StoreName, "etcd")
	o.CallTimeout = cmp.Or(o.CallTimeout, 5*time.Second)
	o.ReloadTimeout = cmp.Or(o.ReloadTimeout, 60*time.Second)
	o.ShutdownTimeout = cmp.Or(o.ShutdownTimeout, 10*time.Second)
}
