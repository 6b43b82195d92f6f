package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/cloud/digitalocean"
	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/container/registry"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/raft"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// checkWithin bounds each question of a check, to DigitalOcean and to the agent.
const checkWithin = 15 * time.Second

// checker finds what is to be known of a configuration that can be used: warnings,
// and what could not be checked.
type checker struct {
	cli.Check
	cfg     *config.Config
	version string
}

func (c *checker) run(ctx context.Context) {
	for _, warning := range c.cfg.Warnings {
		c.Warnf("%s", warning)
	}
	loaded, _ := config.DropInFile() // loading the configuration has reported an error
	c.haproxy(loaded)
	c.addresses(ctx)
	c.store()
	if c.token(ctx) {
		c.templates(ctx)
	}
	c.cluster(ctx)
}

// haproxy says what keeps the agent from commanding HAProxy. loaded is the file that the drop-in has HAProxy load, or empty.
func (c *checker) haproxy(loaded string) {
	h := c.cfg.HAProxy
	if h.Binary == "" && !filepath.IsAbs(haproxy.FindBinary()) {
		c.Warnf("HAProxy is not installed: run apt-get install haproxy, or set haproxy.binary")
	}
	if _, err := os.Stat(h.MasterSocket); h.Mode == config.Systemd && errors.Is(err, fs.ErrNotExist) {
		c.Warnf("the master socket %s is missing, so the agent cannot reload HAProxy: run `doproxy setup`, which restarts HAProxy with it",
			h.MasterSocket)
	}
	if _, err := os.Stat(h.ConfigFile); h.ConfigFile == loaded && errors.Is(err, fs.ErrNotExist) {
		c.Errorf("HAProxy cannot start, because doproxy's drop-in has it load %s, which does not exist: run `doproxy setup`", loaded)
	}
	if warning := haproxy.ReplacementWarning(h.ConfigFile); warning != "" {
		c.Warnf("%s", warning)
	}
}

// addresses tries those at which the agent is to listen. One that is in use may be the agent's own.
func (c *checker) addresses(ctx context.Context) {
	try := func(key, address string) {
		l, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
		switch {
		case err == nil:
			l.Close()
		case errors.Is(err, syscall.EADDRINUSE):
		case errors.Is(err, syscall.EADDRNOTAVAIL):
			c.Errorf("%s: %s is not an address of this machine: use one listed by `ip address`", key, address)
		default:
			c.Errorf("%s: the agent cannot listen on %s: %v", key, address, err)
		}
	}
	if r := c.cfg.Raft; r != nil {
		key := "raft.address"
		if r.Listen != r.Address {
			key = "raft.listen"
		}
		try(key, r.Listen)
	}
	for i, address := range c.cfg.API.Listen {
		try(fmt.Sprintf("api.listen[%d]", i), address)
	}
	if c.cfg.API.HTTP != "" {
		try("api.http", c.cfg.API.HTTP)
	}
}

// store says what a node lacks that belongs to no store yet.
func (c *checker) store() {
	if c.cfg.Store != config.StoreRaft {
		return
	}
	member, err := raft.HasMember(RaftDir(c.cfg))
	switch {
	case err != nil:
		c.Uncheckedf("whether this node belongs to a store: %v", err)
	case member:
		return
	case c.cfg.Raft.Founds:
		c.Warnf("this node has not joined a store yet: its agent will initialize a single-node store")
	case c.cfg.Raft.Alone:
		c.Warnf("this node has not joined a store yet: start its agent and run `doproxy cluster init`. To form a cluster with other nodes, " +
			"first set raft.address, such as 10.132.0.2:7477")
	default:
		c.Warnf("this node has not joined a store yet: start its agent, then run `doproxy cluster init` on the first node and `doproxy " +
			"cluster join` on the others")
	}
	if err == nil && c.cfg.Raft.Unnamed && hasSaved(c.cfg) {
		c.Warnf("%s", formerDefaultStore)
	}
}

func (c *checker) digitalOcean() (*digitalocean.Client, error) {
	if len(c.cfg.Token) == 0 {
		return nil, errors.New("this node has no token")
	}
	return digitalocean.New(digitalocean.Options{
		Token: digitalocean.StaticToken(savedToken(c.cfg)), BaseURL: c.cfg.DigitalOcean.URL,
		Cluster: noCluster, UserAgent: "doproxy/" + c.version,
	})
}

// token returns false if DigitalOcean refuses the token.
func (c *checker) token(ctx context.Context) bool {
	api, err := c.digitalOcean()
	if err != nil {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, checkWithin)
	defer cancel()
	state := &inventory.State{Settings: cmp.Or(c.cfg.Settings, &inventory.Settings{})}
	for _, p := range c.cfg.Pools {
		state.Pools.Set(p.Name, &inventory.Pool{PoolSpec: p.PoolSpec})
	}
	_, err = api.CheckScopes(ctx, usedFeatures(state)...)
	if refused, ok := errors.AsType[*cloud.RefusedError](err); ok && refused.Field == inventory.TokenField {
		c.Errorf("DigitalOcean rejected the token from %s: %s: replace it with a valid one", c.cfg.TokenFrom, refused.Message)
		return false
	}
	if err != nil && len(c.cfg.Pools) == 0 {
		c.Uncheckedf("whether DigitalOcean accepts the token: %v", err)
	}
	if missing := api.MissingScopes(); len(missing) > 0 {
		c.Warnf("the token from %s lacks scopes, or the account is locked or unpaid: %s", c.cfg.TokenFrom, strings.Join(missing, ", "))
	}
	return true
}

// templates asks DigitalOcean whether droplets can be made from the pools' templates.
func (c *checker) templates(ctx context.Context) {
	if len(c.cfg.Pools) == 0 {
		return
	}
	api, err := c.digitalOcean()
	for _, p := range c.cfg.Pools {
		if p.Members != nil {
			continue
		}
		c.userData(&p)
		if !c.completeContainer(ctx, &p) {
			continue
		}
		if api != nil {
			ctx, cancel := context.WithTimeout(ctx, checkWithin)
			faults, failed := api.CheckTemplate(ctx, p.Template)
			cancel()
			for _, f := range faults {
				c.Warnf("pool %s: %s: %s", p.Name, f.Field, f.Message)
			}
			if failed == nil {
				continue
			}
			err = failed
		}
		c.Uncheckedf("whether the resources in the template of pool %s exist at DigitalOcean: %s", p.Name, strings.ReplaceAll(err.Error(), "\n",
			"; "))
		for _, f := range digitalocean.RetiredFaults(p.Template) {
			c.Warnf("pool %s: %s: %s", p.Name, f.Field, f.Message)
		}
	}
}

// completeContainer looks up a pool's image, if it has one, and reports whether its template is complete.
func (c *checker) completeContainer(ctx context.Context, p *config.Pool) bool {
	t := &p.Template
	if t.Container != nil && len(t.Variants) == 0 && t.Region == "" && c.cfg.Advertise.Region == "" {
		c.Uncheckedf("the template of pool %s, whose region depends on the cluster: use `doproxy apply --dry-run`", p.Name)
		return false
	}
	var err error
	if p.PoolSpec, _, err = registry.Preview(ctx, nil, p.PoolSpec, c.cfg.Advertise.Region); err != nil {
		c.Warnf("pool %s: %v", p.Name, err)
	}
	return err == nil
}

// userData reads each place that a pool's template or one of its variants names.
func (c *checker) userData(p *config.Pool) {
	read := userDataReader(c.cfg)
	check := func(field string, source inventory.UserDataSource) {
		if source == "" {
			return
		}
		if _, err := read(source); err != nil {
			c.Errorf("pool %s: %s: %v", p.Name, field, err)
		}
	}
	const field = "template.user_data_source"
	check(field, p.Template.UserDataSource)
	for i := range p.Template.Variants {
		check(inventory.VariantField(i, field), p.Template.Variants[i].UserDataSource)
	}
}

// cluster compares the file with the cluster's pools, limits and ingress, as this node's
// agent has them or, if it does not answer, as it last had them.
func (c *checker) cluster(ctx context.Context) {
	state, err := c.ask(ctx)
	if err != nil {
		saved, savedErr := inventory.LoadState(c.cfg.SavedInventoryFile())
		switch {
		case errors.Is(savedErr, fs.ErrNotExist):
			return // this node was in no cluster
		case savedErr != nil:
			c.Uncheckedf("whether the cluster matches the file: the agent is not responding (%v), and %v", err, savedErr)
			return
		}
		c.Uncheckedf("whether this node's cached state is current: the agent is not responding (%v)", err)
		state = saved
	}
	agreed, _ := loadAgreed(c.cfg)
	for _, part := range compareFile(c.cfg, state) {
		if part.isNotable(agreed) {
			c.Warnf("%s; %s", part.message(c.cfg.File), applyFix(c.cfg.File))
		}
	}
}

// ask gets the cluster's pools and settings from this node's agent.
func (c *checker) ask(ctx context.Context) (*inventory.State, error) {
	ctx, cancel := context.WithTimeout(ctx, checkWithin)
	defer cancel()
	conn, err := grpc.NewClient("unix://"+c.cfg.API.Socket, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	stream, err := pb.NewClusterServiceClient(conn).Export(ctx, &pb.ExportRequest{Secrets: true}) // lists leave user data out
	if err != nil {
		return nil, err
	}
	state := &inventory.State{Settings: &inventory.Settings{}}
	for {
		m, err := stream.Recv()
		switch {
		case errors.Is(err, io.EOF):
			return state, nil
		case err != nil:
			return nil, err
		case m.GetPool() != nil:
			spec, err := latestSpec(ctx, pb.NewPoolServiceClient(conn), m.GetPool())
			if err != nil {
				return nil, err
			}
			state.Pools.Set(spec.Name, &inventory.Pool{PoolSpec: spec, Desired: int(m.GetPool().GetDesired())})
		case m.GetSettings() != nil:
			*state.Settings = api.SettingsFromProto(m.GetSettings())
		}
	}
}

// latestSpec returns what was last applied to an exported pool. An export has the release that serves, and warns if a later one exists.
func latestSpec(ctx context.Context, pools pb.PoolServiceClient, exported *pb.Pool) (inventory.PoolSpec, error) {
	if len(exported.GetWarnings()) == 0 {
		return api.SpecFromProto(exported), nil
	}
	latest, err := pools.GetPool(ctx, &pb.GetPoolRequest{Name: exported.GetName(), Secrets: true})
	if err != nil {
		return inventory.PoolSpec{}, err
	}
	return api.SpecFromProto(latest), nil
}
