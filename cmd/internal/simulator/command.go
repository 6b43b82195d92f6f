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
	sim       dosim.Options
	limited   []string // TOKEN=SCOPE,SCOPE
	behaviour []string // rules in JSON
	listen    string
	readyFile string
	caFile    string
	machines  string
	verbose   bool
}

// limitTokens reads the values of --limited-token.
func (s *settings) limitTokens() error {
	s.sim.LimitedTokens = map[string][]string{}
	for _, value := range s.limited {
		token, scopes, ok := strings.Cut(value, "=")
		if !ok || token == "" {
			return fmt.Errorf("--limited-token %q: write TOKEN=SCOPE,SCOPE", value)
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

Every droplet is a real HTTP server on a loopback address of its own. Calls
under /_sim/ make the simulator misbehave on purpose and count what it was
asked. Nothing it does costs anything or leaves the machine.

With --machines, as root, droplets of Debian's images are whole machines in
containers, with systemd, cloud-init and SSH, on a network of their own. "dosim
exec" runs commands there.`,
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
		"boot droplets of Debian's images as whole machines, with their disks in this `folder`; needs root")
	f.StringVar(&s.listen, "listen", "127.0.0.1:0", "`address` of the API; port 0 takes a free one")
	f.StringVar(&s.sim.Token, "token", dosim.DefaultToken, "bearer `token` that calls must carry (also DOSIM_TOKEN)")
	f.StringArrayVar(&s.limited, "limited-token", nil,
		"further bearer `token` and the scopes that it has, like t1=droplet:read,tag:read; repeatable")
	f.DurationVar(&s.sim.BootDelay, "boot-delay", 2*time.Second, "how long a created droplet is \"new\"")
	f.DurationVar(&s.sim.AppDelay, "app-delay", time.Second, "how long after \"active\" a droplet's HTTP server answers")
	f.DurationVar(&s.sim.DeleteDelay, "delete-delay", 500*time.Millisecond, "how long a deleted droplet still exists and answers")
	f.DurationVar(&s.sim.ActionDelay, "action-delay", 500*time.Millisecond, "how long droplet and reserved IP actions take")
	f.DurationVar(&s.sim.ListLag, "list-lag", 200*time.Millisecond, "how long a created droplet is missing from lists")
	f.DurationVar(&s.sim.GetLag, "get-lag", 0, "how long requests that name a new droplet, key, tag or other resource get 404")
	f.DurationVar(&s.sim.DeleteLag, "delete-lag", 0, "how long lists and gets still show a droplet that is gone")
	f.DurationVar(&s.sim.TagLag, "tag-lag", 0, "how long lists by a tag miss a droplet that has just got it")
	f.IntVar(&s.sim.DropletPort, "droplet-port", dosim.DefaultDropletPort, "TCP `port` of the droplets' HTTP servers")
	f.IntVar(&s.sim.DropletTLSPort, "droplet-tls-port", 0, "TCP `port` at which droplets serve HTTPS as well; 0 is none")
	f.StringSliceVar(&s.sim.TLSNames, "tls-name", nil, "further DNS `name` in the certificates of all droplets; repeatable")
	f.StringVar(&s.caFile, "ca-file", "", "`file` to write the certificate of the droplets' authority to; needs --droplet-tls-port")
	f.StringVar(&s.sim.DropletPrefix, "droplet-prefix", dosim.AutoPrefix,
		"`/16` of the droplets' addresses, like 127.100; auto takes a free one")
	f.IntSliceVar(&s.sim.EntryPorts, "entry-port", nil, "TCP `port` at which reserved IPv4 addresses forward to their droplets; repeatable")
	f.DurationVar(&s.sim.MoveDelay, "move-delay", 0, "how long after an assign connections still go to the droplet before")
	f.BoolVar(&s.sim.CutOnMove, "cut-on-move", false, "reset open connections when their reserved IP moves")
	f.StringArrayVar(&s.behaviour, "behaviour", nil, "how the droplets of an image, size, region, tag or user data misbehave, "+
		"as JSON `rule` of PUT /_sim/behaviours; repeatable")
	f.StringSliceVar(&s.sim.WithdrawnImages, "withdraw-image", nil,
		"`slug` of an image to withdraw, as DigitalOcean has withdrawn debian-12-x64; repeatable")
	f.IntVar(&s.sim.DropletLimit, "droplet-limit", dosim.DefaultDropletLimit, "how many droplets the account may have")
	f.IntVar(&s.sim.RateLimitHour, "rate-limit-hour", 5000, "API calls an hour; 0 is no limit")
	f.IntVar(&s.sim.RateLimitMinute, "rate-limit-minute", 250, "API calls a minute; 0 is no limit")
	f.StringVar(&s.sim.StateFile, "state-file", "", "`file` that keeps the state over restarts")
	f.StringVar(&s.readyFile, "ready-file", "", "`file` to write the URL and more to, once calls are answered")
	f.BoolVarP(&s.verbose, "verbose", "v", false, "log what happens to droplets")
	return c
}
