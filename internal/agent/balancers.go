package agent

import (
	"context"
	"errors"
	"net"

	"github.com/doproxy/doproxy/cloud/digitalocean"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/controller/balancers"
	"github.com/doproxy/doproxy/internal/remote/provision"
)

// errLeaving ends the term of a leader that is being replaced.
var errLeaving = errors.New("this load balancer is being removed")

// balancers returns the controller that replaces load balancers. resign ends the term.
func (a *agent) balancers(c *digitalocean.Client, resign context.CancelCauseFunc) control.Controller {
	o := balancers.Options{
		Keys: a.keys, Account: c.Account(), Store: a.o.Membership, Installer: a.o.Installer, Dial: (&net.Dialer{}).DialContext,
	}
	o.SaveAuditLog = a.auditArchive.Save
	if a.o.DialPeer != nil {
		o.Dial = provision.Dialer(a.o.DialPeer)
	}
	if a.hasLaunchedEtcd() {
		a.useEtcd(&o, resign)
	}
	return balancers.New(o)
}

// useEtcd has the controller change the members of a launched etcd.
func (a *agent) useEtcd(o *balancers.Options, resign context.CancelCauseFunc) {
	store := &balancers.Etcd{
		Client: a.etcdStore(), LaunchedAs: a.cfg.LaunchedEtcd(), Resign: func() { resign(errLeaving) }, NodeConfig: a.etcdNodeConfig,
	}
	files := func() ([]string, error) {
		paths, err := a.cfg.NodeFiles()
		return paths, errors.Join(err, store.CheckCA())
	}

	o.Store = store
	o.CheckAddition = store.CheckAddition
	o.Installer = balancers.SSHInstaller{Dial: o.Dial, Join: store.Join, Files: files}
}

// etcdNodeConfig implements balancers.Etcd.NodeConfig.
func (a *agent) etcdNodeConfig(endpoints []string) (text []byte, token string, err error) {
	shared, err := sharedSettings(a.cfg)
	if err != nil {
		return nil, "", err
	}
	shared.Etcd.Endpoints = endpoints
	text, err = shared.YAML()
	return text, savedToken(a.cfg), err
}
