package setup

import (
	"net/netip"
	"os"
	"regexp"
	"slices"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/config"
)

// A reload hands a listening socket to the new process only if its address stays. Otherwise the connections in its queue are reset. The
// script of 2015 binds the public address and doproxy all, so that changes with HAProxy's restart, and not with the later takeover.

const allAddresses = "*:80"

// addressBind matches a bind of port 80 on one IPv4 address, without options.
var addressBind = regexp.MustCompile(`(?m)^([ \t]*bind[ \t]+)([0-9.]+):80[ \t]*$`)

// prepareListener gives the agent's copy of the script's configuration the address that doproxy's will have.
func (s *setup) prepareListener() error {
	if !s.keepsScript {
		return nil
	}
	cfg, err := config.Load(configFile, os.LookupEnv)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(cfg.HAProxy.Binds, func(b haproxy.Bind) bool { return b.Address == allAddresses }) {
		return nil
	}

	content, err := os.ReadFile(agentConfig)
	if err != nil {
		return err
	}
	info, err := os.Stat(agentConfig)
	if err != nil {
		return err
	}
	return writeLike(info, agentConfig, widenPublicBind(content))
}

// widenPublicBind makes a configuration listen on all addresses if it has one bind of port 80, and that is already public.
func widenPublicBind(content []byte) []byte {
	binds := addressBind.FindAllSubmatch(content, -1)
	if len(binds) != 1 {
		return content
	}
	address, err := netip.ParseAddr(string(binds[0][2]))
	if err != nil || !address.IsGlobalUnicast() || address.IsPrivate() {
		return content
	}
	return addressBind.ReplaceAll(content, []byte("${1}"+allAddresses))
}
