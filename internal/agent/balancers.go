package agent

import (
	"net"

	"github.com/doproxy/doproxy/cloud/digitalocean"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/balancers"
	"github.com/doproxy/doproxy/internal/config"
)

// balancers returns the controller that replaces load balancers.
func (a *agent) balancers(c *digitalocean.Client) control.Controller {
	o := balancers.Options{Keys: a.keys, Account: c.Account(), Dial: (&net.Dialer{}).DialContext}
	if a.cfg.Store == config.StoreRaft {
		o.Store, o.Installer = a.o.Raft, balancers.SSHInstaller{Dial: o.Dial, JoinToken: a.o.Raft.Token, Files: a.cfg.NodeFiles}
	}
	return balancers.New(o)
}
