package applycmd

import (
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/config"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

type deployOptions struct {
	port                   uint16
	username, passwordFile string
	secretsFile            string
	from                   string // the pool whose image is promoted
	dryRun                 bool
	wait                   func() bool
	guard                  guardOptions
}

func deployCommand(c *session.CLI) *cobra.Command {
	var opts deployOptions
	cmd := &cobra.Command{
		Use: "deploy POOL IMAGE", GroupID: command.GroupPools,
		Short: "Deploy a container image with a rolling update",
		Long: `Resolve an image's tag to a digest, roll it out, and wait until the pool serves it. Droplets
created later run the same digest, even if the tag moves. An unknown image, a wrong password
or an image without linux/amd64 is an error before any droplet is created.

Deploying the same digest again changes nothing, and waits for its rollout. Ctrl-C stops
waiting but does not cancel the rollout. To roll back, run "doproxy rollback POOL".

With --from instead of IMAGE, it promotes the digest that another pool runs, but only if that
pool's latest deploy serves and has not failed. No secret, setting or credential is copied.

Credentials are stored for later droplets and deploys, so use a long-lived read-only token.`,
		Example: "  doproxy deploy web registry.example.com/shop/web:v2\n" +
			"  doproxy deploy web registry.example.com/shop/web:v2 --username ci --password-file -\n" +
			"  doproxy deploy production --from staging",
		Args: checkDeployArgs,
	}
	f := cmd.Flags()
	f.StringVar(&opts.from, "from", "", "promote the image that this `POOL` runs, instead of IMAGE")
	_ = cmd.RegisterFlagCompletionFunc("from", command.CompletePools(c, 0))
	f.Uint16Var(&opts.port, "port", 0, "`PORT` that the application listens on (default: the pool's setting, or the port that IMAGE exposes)")
	f.StringVar(&opts.username, "username", "", "`USER` at the image's registry (default: the stored credentials)")
	f.StringVar(&opts.passwordFile, "password-file", "", "`FILE` with the registry password, or - for standard input")
	f.Var((*command.OneFile)(&opts.secretsFile), "secrets-file",
		"`FILE` of NAME=value secrets to set in the same release, or - for standard input")
	command.DryRunFlag(cmd, &opts.dryRun, "check the image and show the rollout and its cost")
	opts.wait = command.WaitFlags(cmd)
	opts.guard.flags(cmd)
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		if f.Changed("port") && opts.port == 0 {
			return clierr.Usagef("--port 0: must be 1 to 65535")
		}
		if f.Changed("from") {
			return deploy(s, output.PoolID(args[0]), "", &opts)
		}
		return deploy(s, output.PoolID(args[0]), args[1], &opts)
	})
	return cmd
}

// checkDeployArgs requires either IMAGE or --from.
func checkDeployArgs(cmd *cobra.Command, args []string) error {
	switch {
	case !cmd.Flags().Changed("from"):
		return cobra.ExactArgs(2)(cmd, args)
	case len(args) > 1:
		return clierr.ArgumentError("IMAGE " + api.Quote(args[1]) + " and --from both name the image: omit one")
	}
	return cobra.ExactArgs(1)(cmd, args)
}

func deploy(s *session.Session, pool, image string, opts *deployOptions) error {
	switch {
	case image == "" && opts.from == "":
		return clierr.Usagef("IMAGE is empty or not UTF-8: name one, such as registry.example.com/shop/web:v2")
	case opts.passwordFile == "-" && opts.secretsFile == "-":
		return clierr.Usagef("--password-file and --secrets-file cannot both read standard input")
	}
	credentials, err := opts.readCredentials(s.In)
	if err != nil {
		return err
	}
	container := &doproxyv1.Container{Image: image, Port: uint32(opts.port), Registry: credentials}
	if container.Secrets, err = readSecretsFile(s, opts.secretsFile); err != nil {
		return err
	}
	return sendDeploy(s, api.PoolName(pool), container, nil, opts)
}

// sendDeploy changes parts of a pool's container, and follows the rollout.
func sendDeploy(s *session.Session, pool string, container *doproxyv1.Container, unsetSecrets []string, opts *deployOptions) error {
	if err := opts.guard.check(opts.wait()); err != nil {
		return err
	}
	req := &doproxyv1.ApplyRequest{Deploy: true, UnsetSecrets: unsetSecrets, SkipGuard: opts.guard.skip, Object: &doproxyv1.ApplyRequest_Pool{
		Pool: &doproxyv1.Pool{Name: pool, Template: &doproxyv1.Template{Container: container}},
	}}
	if opts.from != "" {
		req.ImageFrom = api.PoolName(output.PoolID(opts.from))
	}
	done, err := applyAll(s, []*doproxyv1.ApplyRequest{req}, opts.dryRun)
	done.print(s, false)
	if err != nil {
		return err
	}
	if !opts.dryRun && opts.wait() {
		if err := awaitApplied(s, done); err != nil {
			return err
		}
		if err := opts.guard.verify(s, done); err != nil {
			return err
		}
		printSites(s, done)
	}
	return done.showJSON(s, opts.dryRun)
}

// readCredentials returns nil if the flags give none.
func (o *deployOptions) readCredentials(in io.Reader) (*doproxyv1.Registry, error) {
	switch {
	case (o.username == "") != (o.passwordFile == ""):
		return nil, clierr.Usagef("--username and --password-file require each other")
	case o.username == "":
		return nil, nil
	case o.passwordFile != "-":
		f, err := os.Open(o.passwordFile)
		if err != nil {
			return nil, clierr.Usagef("--password-file: %v", err)
		}
		defer f.Close()
		in = f
	}
	data, err := io.ReadAll(io.LimitReader(in, config.MaxFile))
	if err != nil {
		return nil, clierr.Usagef("--password-file: %v", err)
	}
	password := strings.TrimRight(string(data), "\r\n")
	if password == "" || !utf8.ValidString(password) {
		return nil, clierr.Usagef("--password-file %s is empty or not UTF-8: put the registry's password or token in it", o.passwordFile)
	}
	return &doproxyv1.Registry{Username: o.username, Password: password}, nil
}
