// Package server is doproxy's gRPC API. Any node takes any request: one that
// changes something becomes a change of what is wanted, written to the store by
// a guarded transaction, and one that asks is answered from the node's own
// mirror, also while the store is down. Nothing is forwarded, and nothing here
// changes anything in the cloud.
package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/auth/authority"
	"github.com/doproxy/doproxy/server/quota"
	"github.com/doproxy/doproxy/webhook"
)

// Mirror is what the server asks of *mirror.Mirror.
type Mirror interface {
	State() *inventory.State
	Subscribe() (wake <-chan struct{}, cancel func())
	WaitRevision(ctx context.Context, rev inventory.Revision) (*inventory.State, error)
}

// Journal takes events. Record returns at once: an event that cannot be kept is
// the journal's to tell of. The server leaves ID and Time empty.
type Journal interface {
	Record(e inventory.Event)
}

// Local is this node's HAProxy. Its methods are safe for concurrent use.
type Local interface {
	// Reload renders the configuration, checks it and reloads HAProxy with it.
	// Its error says why the old worker still serves.
	Reload(ctx context.Context) error
	// Render renders the configuration and touches nothing. path is where the
	// agent keeps it.
	Render(ctx context.Context) (config []byte, path string, err error)
	// TemplateData is what Render renders.
	TemplateData(ctx context.Context) (haproxy.Config, error)
	// Reloads counts all reloads that the agent made.
	Reloads() int64
	// ReplacementWarning is what a person is to know before doproxy replaces the configuration that serves now; as a rule empty.
	ReplacementWarning() string
}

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
	if o.StoreName != "" && !storeKind(o.StoreName) {
		errs = append(errs, fmt.Errorf("server: Options.StoreName is %q: want %s", o.StoreName, storeKinds))
	}
	return errors.Join(errs...)
}

// Server answers all services. Its methods are the gRPC methods; their
// errors are ready for the wire only behind the interceptors of NewGRPC.
type Server struct {
	pb.UnimplementedPoolServiceServer
	pb.UnimplementedRolloutServiceServer
	pb.UnimplementedDropletServiceServer
	pb.UnimplementedClusterServiceServer
	pb.UnimplementedNodeServiceServer
	pb.UnimplementedStoreServiceServer
	pb.UnimplementedAccessServiceServer
	pb.UnimplementedOperationServiceServer

	cluster, node string
	store         inventory.Store
	leaser        inventory.Leaser
	keys          inventory.Keys
	mirror        Mirror
	journal       Journal
	webhooks      webhook.Sender
	local         Local
	logger        *slog.Logger
	quotas        *quota.Quotas
	failures      quota.Failures                                             // to prove who calls
	target        func(*inventory.State, netip.Addr, string) (string, error) // may be nil
	conditions    func() []inventory.Condition
	account       Account                                                                                    // may be nil
	preflight     func(context.Context, *inventory.State, ...*inventory.Pool) ([]inventory.Condition, error) // may be nil
	trail         Trail                                                                                      // may be nil
	storeName     string
	storeAdmin    StoreAdmin // may be nil
	migrator      Migrator   // may be nil
	authenticator *auth.Authenticator
	sealer        inventory.Sealer
	certificate   *authority.NodeCertificate // may be nil
	onAuthorities func(inventory.NodeAuthorities)
	authorities   inventory.NodeAuthorities // what onAuthorities was last called with; KeepCertificates' own
	droplets      dropletViews
	etags         poolETags
	hashes        templateHashes
	pageURL       string
	pageLinks     pageLinks

	callTimeout, reloadTimeout, shutdownTimeout time.Duration

	verifyConditions []inventory.EventType

	stop     sync.Once
	stopping chan struct{} // closed when streams must end
}

// New makes a server. It starts nothing.
func New(o Options) (*Server, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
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
	return &Server{
		quotas:        o.Quotas,
		authenticator: &auth.Authenticator{Roles: o.Roles, Worker: o.Worker, State: o.Mirror.State, Now: time.Now},
		sealer:        o.Sealer, certificate: o.Certificate, onAuthorities: o.OnAuthorities,
		pageURL:    o.PageURL,
		conditions: o.Conditions, account: o.Account, preflight: o.Preflight, trail: o.Trail,
		cluster: o.Cluster, node: o.Node,
		store: o.Store, leaser: o.Leaser, keys: o.Keys, mirror: o.Mirror, journal: o.Journal, local: o.Local, logger: o.Logger, target: o.Target,
		webhooks:  o.Webhooks,
		storeName: cmp.Or(o.StoreName, "etcd"), storeAdmin: o.StoreAdmin, migrator: o.Migrator,
		callTimeout:      cmp.Or(o.CallTimeout, 5*time.Second),
		reloadTimeout:    cmp.Or(o.ReloadTimeout, 60*time.Second),
		verifyConditions: o.VerifyConditions,
		shutdownTimeout:  cmp.Or(o.ShutdownTimeout, 10*time.Second),
		stopping:         make(chan struct{}),
	}, nil
}

// Register registers all services of the API.
func (s *Server) Register(r grpc.ServiceRegistrar) {
	pb.RegisterPoolServiceServer(r, s)
	pb.RegisterRolloutServiceServer(r, s)
	pb.RegisterDropletServiceServer(r, s)
	pb.RegisterClusterServiceServer(r, s)
	pb.RegisterNodeServiceServer(r, s)
	pb.RegisterStoreServiceServer(r, s)
	pb.RegisterAccessServiceServer(r, s)
	pb.RegisterOperationServiceServer(r, s)
}

// EndStreams ends every call that follows something, now and from now on, with
// UNAVAILABLE, so that clients go on at another node. Serve does it by itself.
func (s *Server) EndStreams() { s.stop.Do(func() { close(s.stopping) }) }

// state is the picture to answer from: an error if there never was one.
func (s *Server) state() (*inventory.State, error) {
	st := s.mirror.State()
	if !st.Listed && st.Revision == 0 {
		return nil, errNotReady
	}
	return st, nil
}

// storeError says why the state may be out of date; it is empty if it is not.
func storeError(st *inventory.State) string {
	if st.Err == nil {
		return ""
	}
	return st.Err.Error()
}
