package setup

import (
	"cmp"
	"context"
	"errors"
	"os"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/cli/cloudaccount"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/model/nocloud"
	"github.com/doproxy/doproxy/inventory/raft"
	"github.com/doproxy/doproxy/inventory/secret"
)

// readCluster gets the settings of the cluster that the node joins.
func (s *setup) readCluster(ctx context.Context) (err error) {
	if isMember() {
		return s.keepFile()
	}
	if s.joinToken, err = s.console.Secret("Join token (from `doproxy cluster token`): "); err != nil {
		return err
	}
	if s.joinToken = strings.TrimSpace(s.joinToken); s.joinToken == "" {
		return refuse("create one with `doproxy cluster token` on an existing load balancer", "a join token is required")
	}
	s.console.Noticef("fetching the configuration from the cluster's load balancers (TCP port 7477)")
	c, err := raft.FetchConfiguration(ctx, s.joinToken)
	if err != nil {
		return &cli.Failure{Op: op, Err: err, Exit: cli.ExitRefused,
			Fix: []string{"the load balancers must reach each other on TCP port 7477: check the firewall and the VPC"}}
	}
	f, err := config.Decode("the cluster's configuration", c.File)
	if err != nil {
		return err
	}
	if c.DigitalOceanToken != "" { // the cluster already uses it
		s.allowsOAuth = true
	}
	if s.token = c.DigitalOceanToken; s.token == "" && !f.NoCloud && !exists(tokenFile) {
		if s.token, err = s.askToken(); err != nil {
			return err
		}
	}
	return s.use(*f)
}

// readFile reads FILE, or goes on with the configuration in place.
func (s *setup) readFile() (err error) {
	var f config.File
	switch {
	case s.options.file != "":
		data, err := os.ReadFile(s.options.file)
		if err != nil {
			return &cli.Failure{Op: op, Err: err, Exit: cli.ExitUsage}
		}
		decoded, err := config.Decode(s.options.file, data)
		if err != nil {
			return &cli.Failure{Op: op, Err: err, Exit: cli.ExitUsage}
		}
		if config.HasClusterKey(data) {
			if _, err := config.ParseDocument(s.options.file, data); err != nil {
				return &cli.Failure{Op: op, Err: err, Exit: cli.ExitUsage}
			}
			s.document = s.options.file
		}
		f = *decoded
	case exists(configFile) && s.api:
		return refuse("set api.listen and api.tls in that file, or pass a FILE",
			"--api only applies to a new configuration, but %s already exists", configFile)
	case exists(configFile):
		data, err := os.ReadFile(configFile)
		if err != nil {
			return err
		}
		decoded, err := config.Decode(configFile, data)
		if err != nil {
			return &cli.Failure{Op: op, Err: err, Exit: cli.ExitUsage}
		}
		if decoded.Token != "" || decoded.NeverLead {
			return s.keepFile()
		}
	}
	s.cloud, s.noCloud = f.DigitalOcean.URL, s.noCloud || f.NoCloud
	f.NoCloud = s.noCloud
	if s.options.file == "" && exists(configFile) || isMember() { // the file in place may have been changed since
		err = s.keepFile()
		if s.options.file != "" {
			s.console.Noticef("this node is already set up, so it keeps %s and ignores the node's keys in %s", configFile, s.options.file)
		}
	} else {
		err = s.use(f)
	}
	switch {
	case err != nil:
	case !s.noCloud:
		s.token, err = s.findToken(f.Token.Reveal())
	case s.tokenFile != "":
		err = refuse(nocloud.Fix, "--token-file conflicts with no_cloud")
	}
	return err
}

// keepFile continues with the configuration in place, unless a flag contradicts it.
func (s *setup) keepFile() error {
	data, err := os.ReadFile(configFile)
	if err != nil {
		return err
	}
	f, err := config.Decode(configFile, data)
	if err != nil {
		return err
	}
	if s.noCloud && !f.NoCloud || s.address != "" && s.address != f.Advertise.PrivateIPv4.String() {
		return refuse("set no_cloud and advertise in that file",
			"--no-cloud and --address only apply to a new configuration, but %s already exists", configFile)
	}
	s.metadata, s.noCloud = f.DigitalOcean.MetadataURL, f.NoCloud
	return s.addTimeouts(data)
}

// hasNoMetadata reports whether the machine is set up without DigitalOcean's metadata service.
func (s *setup) hasNoMetadata() bool { return s.noCloud || s.address != "" }

// fileHead begins each doproxy.yml that setup writes.
const fileHead = "# This node's settings: docs/configuration.md. Pools, limits and ingress are the cluster's: `doproxy apply`.\n"

// use makes the node's doproxy.yml of what the nodes share.
func (s *setup) use(f config.File) error {
	if err := f.CheckNoCloud(); err != nil {
		return &cli.Failure{Op: op, Err: err, Exit: cli.ExitUsage}
	}
	s.cloud, s.metadata, s.noCloud = f.DigitalOcean.URL, f.DigitalOcean.MetadataURL, f.NoCloud
	own := f.Shared()
	if s.binds = own.HAProxy.Bind; s.binds == nil {
		s.binds = []string{"*:80"}
	}
	own.Node = s.node
	own.HAProxy.Timeouts = s.mergeTimeouts(own.HAProxy.Timeouts)
	if !s.noCloud {
		own.TokenFile = tokenFile
	}
	if s.hasNoMetadata() {
		address, err := ownAddress(s.address)
		if err != nil {
			return err
		}
		own.Advertise = config.Advertise{PrivateIPv4: address, PublicIPv4: address}
	}
	if s.api {
		own.API.Listen, own.API.TLS = []string{"0.0.0.0:7475"}, &config.TLS{Auto: true}
	}
	if keys := f.KeysMissingFrom(own); len(keys) > 0 && !s.join {
		s.console.Warnf("these keys of %s are not used: %s. If this node needs one, add it to %s afterwards, and restart the agent",
			s.options.file, strings.Join(keys, ", "), configFile)
	}
	data, err := own.YAML()
	s.file = append([]byte(fileHead), data...)
	return err
}

// findToken returns DigitalOcean's token, or nothing if the one in place stays.
func (s *setup) findToken(inFile string) (string, error) {
	if s.tokenFile != "" {
		data, err := os.ReadFile(s.tokenFile)
		if err != nil {
			return "", &cli.Failure{Op: op, Err: err, Exit: cli.ExitUsage}
		}
		return secret.TokenIn(data), nil
	}
	if inFile != "" {
		return inFile, nil
	}
	if info, err := os.Stat(tokenFile); err == nil && info.Size() > 0 {
		return "", nil
	}
	return s.askToken()
}

func (s *setup) askToken() (string, error) {
	token, err := s.console.Secret("DigitalOcean token, read and write: ")
	if err == nil && strings.TrimSpace(token) == "" {
		err = refuse("create one at https://cloud.digitalocean.com/account/api/tokens, then enter it here or save it to "+tokenFile,
			"there is no DigitalOcean token, and --no-cloud is not set")
	}
	return secret.TokenIn([]byte(token)), err
}

// checkToken refuses a new token that DigitalOcean does not take. If it cannot be asked, the agent says so later.
func (s *setup) checkToken(ctx context.Context) error {
	if secret.IsOAuthToken(s.newToken()) && !s.allowsOAuth {
		return &cli.Failure{Op: op, Err: errors.New("the DigitalOcean token " + secret.OAuthProblem), Exit: cli.ExitRefused,
			Fix: []string{secret.PersonalTokenFix, secret.AllowOAuthFix}}
	}
	if s.token == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, tokenCheckTime)
	defer cancel()
	rejection, err := cloudaccount.CheckToken(ctx, cmp.Or(s.cloud, config.DigitalOceanURL), s.token)
	if rejection != "" {
		return refuse("check that you copied the whole token, or create a new one at https://cloud.digitalocean.com/account/api/tokens",
			"DigitalOcean rejected the token: %s", rejection)
	}
	return err
}

// newToken returns the token that the node would begin to use, or "" if it keeps its token or needs none.
func (s *setup) newToken() string {
	data, _ := os.ReadFile(tokenFile) // it may not exist
	installed := secret.TokenIn(data)
	token := cmp.Or(s.token, installed)

	isInUse := token == installed && exists(configFile)
	if s.noCloud || isInUse {
		return ""
	}
	return token
}

// tokenCheckTime is how long DigitalOcean may take to say whether a token is good.
const tokenCheckTime = 15 * time.Second
