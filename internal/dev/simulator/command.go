// Package simulator is the command that runs the simulator of the DigitalOcean API: dosim, which `doproxy dev` has within it too.
package simulator

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/cloud/dosim"
)

// settings are what the flags set.
type settings struct {
	sim          dosim.Options
	limited      []string // TOKEN=SCOPE,SCOPE
	behaviour    []string // rules in JSON
	listen       string
	readyFile    string
	caFile       string
	machines     string
	verbose      bool
	isNewAccount bool
}

// limitTokens reads the values of --limited-token.
func (s *settings) limitTokens() error {
	s.sim.LimitedTokens = map[string][]string{}
	for _, value := range s.limited {
		token, scopes, ok := strings.Cut(value, "=")
		if !ok || token == "" {
			return fmt.Errorf("--limited-token %q: expected TOKEN=SCOPE,SCOPE", value)
		}
		s.sim.LimitedTokens[token] = strings.Split(scopes, ",")
	}
	return nil
}

// parseBehaviours reads the values of --behaviour.
func (s *settings) parseBehaviours() error {
	for _, text := range s.behaviour {
		rule, err := dosim.ParseBehaviourRule(text)
		if err != nil {
			return fmt.Errorf("--behaviour: %w", err)
		}
		s.sim.Behaviours = append(s.sim.Behaviours, rule)
	}
	return nil
}

// Command is `dosim`.
func Command() *cobra.Command {
	var s settings
	c := &cobra.Command{
		Use:   "dosim",
		Short: "Simulate the DigitalOcean API v2 on this machine",
		Long: `Simulate the DigitalOcean API v2 on this machine, for development and tests.

Every droplet is a real HTTP server on its own loopback address. Endpoints
under /_sim/ inject faults and report request counts. The simulator is free
to run and sends nothing off the machine.

With --machines (requires root), droplets with Debian images boot as full
system containers with systemd, cloud-init and SSH, on a separate network.
"dosim exec" runs commands in them.`,
		Args:          cobra.NoArgs,
		SilenceUsage:  true,
		SilenceErrors: true,
		RunE: func(c *cobra.Command, _ []string) error {
			// Cobra shows defaults: a token from the environment is not one of them.
			if env := os.Getenv("DOSIM_TOKEN"); env != "" && !c.Flags().Changed("token") {
				s.sim.Token = env
			}
			if s.sim.Token == "" {
				s.sim.Token = dosim.DefaultToken
			}
			if err := errors.Join(s.limitTokens(), s.parseBehaviours()); err != nil {
				return err
			}
			if s.isNewAccount {
				s.sim = s.sim.AsNewAccount()
			}
			level := slog.LevelWarn
			if s.verbose {
				level = slog.LevelInfo
			}
			s.sim.Logger = slog.New(slog.NewTextHandler(c.ErrOrStderr(), &slog.HandlerOptions{Level: level}))
			return run(c.Context(), s, c.OutOrStdout())
		},
	}
	c.CompletionOptions.DisableDefaultCmd = true
	c.AddCommand(execCommand())
	f := c.Flags()
	f.StringVar(&s.machines, "machines", "",
		"boot droplets with Debian images as system containers, with their disks in this `directory`; requires root")
	f.StringVar(&s.listen, "listen", "127.0.0.1:0", "listen `address` of the API; port 0 picks a free port")
	f.StringVar(&s.sim.Token, "token", dosim.DefaultToken, "bearer `token` that calls must carry (also DOSIM_TOKEN)")
	f.StringArrayVar(&s.limited, "limited-token", nil,
		"additional bearer `token` with limited scopes, such as t1=droplet:read,tag:read; repeatable")
	f.DurationVar(&s.sim.BootDelay, "boot-delay", 2*time.Second, "how long a created droplet is \"new\"")
	f.DurationVar(&s.sim.AppDelay, "app-delay", time.Second, "delay from \"active\" until a droplet's HTTP server responds")
	f.DurationVar(&s.sim.DeleteDelay, "delete-delay", 500*time.Millisecond, "how long a deleted droplet still exists and responds")
	f.DurationVar(&s.sim.ActionDelay, "action-delay", 500*time.Millisecond, "how long droplet and reserved IP actions take")
	f.DurationVar(&s.sim.ListLag, "list-lag", 200*time.Millisecond, "how long a created droplet is missing from lists")
	f.DurationVar(&s.sim.FirewallDelay, "firewall-delay", 0, "how long a firewall change takes to reach its droplets")
	f.DurationVar(&s.sim.GetLag, "get-lag", 0, "how long requests that name a new droplet, key, tag or other resource get 404")
	f.DurationVar(&s.sim.DeleteLag, "delete-lag", 0, "how long the API still returns a deleted droplet")
	f.DurationVar(&s.sim.TagLag, "tag-lag", 0, "how long a newly tagged droplet is missing from lists filtered by that tag")
	f.IntVar(&s.sim.DropletPort, "droplet-port", dosim.DefaultDropletPort, "TCP `port` of the droplets' HTTP servers")
	f.IntVar(&s.sim.DropletTLSPort, "droplet-tls-port", 0, "TCP `port` on which droplets also serve HTTPS; 0 disables it")
	f.StringSliceVar(&s.sim.TLSNames, "tls-name", nil, "additional DNS `name` in every droplet's certificate; repeatable")
	f.StringVar(&s.caFile, "ca-file", "", "`file` to write the droplets' CA certificate to; requires --droplet-tls-port")
	f.StringVar(&s.sim.DropletPrefix, "droplet-prefix", dosim.AutoPrefix,
		"`/16` prefix for droplet addresses, such as 127.100; auto picks a free one")
	f.IntSliceVar(&s.sim.EntryPorts, "entry-port", nil, "TCP `port` at which reserved IPv4 addresses forward to their droplets; repeatable")
	f.DurationVar(&s.sim.MoveDelay, "move-delay", 0, "how long a reassigned reserved IP still routes to the previous droplet")
	f.DurationVar(&s.sim.AssignLag, "assign-lag", dosim.DefaultAssignLag, "how long the API still shows a reserved IP's previous droplet")
	f.DurationVar(&s.sim.NotFoundFor, "not-found-for", dosim.DefaultNotFoundFor, "how long one in three new or moved reserved IPs gets 404")
	f.Uint64Var(&s.sim.Seed, "seed", 0, "`number` that decides which reserved IPs get 404")
	f.BoolVar(&s.sim.ConsistentIPs, "consistent-ips", false, "show each change of a reserved IP immediately")
	f.BoolVar(&s.sim.CutOnMove, "cut-on-move", false, "reset open connections when their reserved IP moves")
	f.StringArrayVar(&s.behaviour, "behaviour", nil, "fault injection `rule` for droplets by image, size, region, tag or user data, as "+
		"JSON for PUT /_sim/behaviours; repeatable")
	f.StringSliceVar(&s.sim.WithdrawnImages, "withdraw-image", nil,
		"`slug` of an image to withdraw, as DigitalOcean has withdrawn debian-12-x64; repeatable")
	f.IntVar(&s.sim.DropletLimit, "droplet-limit", dosim.DefaultDropletLimit, "the account's droplet limit")
	f.BoolVar(&s.isNewAccount, "new-account", false, "start with a new account's limits: 3 droplets, 3 reserved IPs and small Basic sizes")
	c.MarkFlagsMutuallyExclusive("new-account", "droplet-limit")
	f.IntVar(&s.sim.RateLimitKeyLists, "rate-limit-key-lists", dosim.KeyListsPerMinute,
		"lists of SSH keys per minute; 0 counts them like other calls")
	f.IntVar(&s.sim.RateLimitHour, "rate-limit-hour", 5000, "API calls per hour; 0 means unlimited")
	f.IntVar(&s.sim.RateLimitMinute, "rate-limit-minute", 250, "API calls per minute; 0 means unlimited")
	f.StringVar(&s.sim.StateFile, "state-file", "", "`file` that persists the state across restarts")
	f.StringVar(&s.readyFile, "ready-file", "", "`file` to write the URL and other details to once the API is ready")
	f.BoolVarP(&s.verbose, "verbose", "v", false, "log droplet events")
	return c
}
