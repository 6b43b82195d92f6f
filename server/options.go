package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"time"

	"github.com/doproxy/doproxy/internal/container"
	"github.com/doproxy/doproxy/internal/keyring/secrets"
	"github.com/doproxy/doproxy/internal/model/etcdhealth"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/auth/authority"
	"github.com/doproxy/doproxy/server/internal/storeservice"
	"github.com/doproxy/doproxy/server/quota"
	"github.com/doproxy/doproxy/webhook"
)

// Options are a server's dependencies. The fields up to Logger are required.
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
	// CredentialState returns the inventory that tokens and certificates are checked against. The default is Mirror.State.
	CredentialState func() *inventory.State

	// Target predicts the node that a failover would choose, or returns a user-facing error. to may be inventory.AnyNode. It must not
	// block.
	Target func(st *inventory.State, address netip.Addr, to string) (node string, err error)

	// Conditions returns this node's active conditions, which the store may lack.
	Conditions func() []inventory.Condition

	// Trail is the node's audit log. Nil disables it.
	Trail Trail

	// Account is nil on a node without a DigitalOcean token.
	Account Account
	// CloudTokens is nil on a node without a DigitalOcean token.
	CloudTokens CloudTokens

	// Preflight asks the cloud why the pools' next droplets could not be created or reached. It is nil on a node without a DigitalOcean
	// token.
	Preflight func(ctx context.Context, st *inventory.State, pools ...*inventory.Pool) ([]inventory.Condition, error)

	// Statistics serves traffic statistics and the access log. If it is nil, those methods return UNIMPLEMENTED.
	Statistics pb.StatisticsServiceServer

	// Registry sends requests to container registries. Nil uses the network.
	Registry http.RoundTripper

	// Webhooks sends test events.
	Webhooks webhook.Sender

	// PageURL is the web UI's URL without a trailing slash, or empty if it is disabled.
	PageURL string

	// StoreName is "etcd" or "raft". Empty is "etcd".
	StoreName string
	// StoreAdmin and Migrator are nil on a node that has no raft.address.
	StoreAdmin StoreAdmin
	Migrator   Migrator
	// EtcdStatus asks etcd's members for their status. It is nil unless the inventory is in etcd.
	EtcdStatus func(context.Context) etcdhealth.Status

	// Quotas limit each caller on this node. Nil means quota.DefaultLimits.
	Quotas *quota.Quotas
	// Roles apply to callers without a token. Nil means auth.DefaultRoles.
	Roles auth.Roles
	// Worker is the dedicated user of HAProxy's workers, if any. It never gets a role.
	Worker string

	// Sealer encrypts the API CA's key. Nil stores it unencrypted.
	Sealer inventory.Sealer
	// Secrets encrypts the pools' secrets. Nil protects their key with Sealer alone.
	Secrets *secrets.Keeper
	// Units reads the containers' output.
	Units container.Client
	// Certificate has the certificate and trusted CAs of the node's TLS listeners. It is nil without such listeners.
	Certificate *authority.NodeCertificate
	// OnAuthorities is called when the CA status for the node's report changes. It must not block.
	OnAuthorities func(inventory.NodeAuthorities)

	// CallTimeout bounds each call to the store. Zero is 5 s.
	CallTimeout time.Duration
	// ReloadTimeout bounds a local or cluster-wide reload, and a verification. Zero is 60 s.
	ReloadTimeout time.Duration
	// VerifyConditions are the types of conditions that a verify reports as differences while they are active.
	VerifyConditions []inventory.EventType
	// ShutdownTimeout is how long calls may finish during shutdown. Zero is 10 s.
	ShutdownTimeout time.Duration
}

// Validate reports missing or invalid options.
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
	if o.CredentialState == nil {
		o.CredentialState = o.Mirror.State
	}
	if o.Conditions == nil {
		o.Conditions = func() []inventory.Condition { return nil }
	}
	if o.Roles == nil {
		o.Roles = auth.DefaultRoles
	}
	if o.Secrets == nil {
		o.Secrets = secrets.NewKeeper(o.Keys, o.Sealer, nil)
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
