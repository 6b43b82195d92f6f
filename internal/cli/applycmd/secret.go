package applycmd

import (
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/config/envfile"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func secretCommand(c *session.CLI) *cobra.Command {
	cmd := &cobra.Command{
		Use: "secret", Aliases: []string{"secrets"}, GroupID: command.GroupPools,
		Short: "Manage the secret environment variables of a pool",
		Long: `Secrets are environment variables of a pool's container that are stored encrypted and cannot
be read back. Each change is a release: it replaces the pool's droplets. A rollback keeps
the current values, unless you pass --with-secrets.`,
		Example: "  doproxy secret set web DATABASE_URL\n  doproxy secret list web",
	}
	cmd.AddCommand(secretSetCommand(c), secretUnsetCommand(c), secretRotateCommand(c))
	command.Add(c, cmd, []command.Spec{{
		Use: "list POOL", Short: "List the names of a pool's secrets", Run: listSecrets,
		Long:    "List a pool's secrets. A version changes with the value or the key, but reveals neither.",
		Example: "  doproxy secret list web",
	}})
	return cmd
}

func secretSetCommand(c *session.CLI) *cobra.Command {
	var opts deployOptions
	cmd := &cobra.Command{
		Use: "set POOL [NAME...]", Args: cobra.MinimumNArgs(1), ValidArgsFunction: command.CompletePools(c, 1),
		Short: "Set secrets, and roll them out in one release",
		Long: `Set secrets and wait for the rollout. Other secrets are kept, and unchanged values start no
rollout. A pool may have 200 secrets of 32 KiB in total.

In a terminal, each NAME is prompted for. Otherwise standard input is the value of one NAME,
and loses its line break if it is a single line. Values are never arguments, which shells record.`,
		Example: "  doproxy secret set web DATABASE_URL API_KEY\n  doproxy secret set web SIGNING_KEY < key.pem\n" +
			"  doproxy secret set web -f secrets.env",
	}
	cmd.Flags().VarP((*command.OneFile)(&opts.secretsFile), "file", "f", "`FILE` of NAME=value lines, or - for standard input")
	command.DryRunFlag(cmd, &opts.dryRun, "show which secrets would change")
	opts.wait = command.WaitFlags(cmd)
	opts.guard.flags(cmd)
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		if err := checkSecretArguments(args); err != nil {
			return err
		}
		if (len(args) == 1) == (opts.secretsFile == "") {
			return clierr.Usagef("secret set requires a POOL, and either NAMEs or -f FILE")
		}
		pool, err := s.Pool(output.PoolName(args[0]), false) // a mistyped pool must fail before the prompts
		if err != nil {
			return err
		}
		var values map[string]string
		if opts.secretsFile != "" {
			values, err = readSecretsFile(s, opts.secretsFile)
		} else {
			values, err = readSecretValues(s, args[1:])
		}
		if err != nil {
			return err
		}
		return sendDeploy(s, pool.GetName(), &doproxyv1.Container{Secrets: values}, nil, &opts)
	})
	return cmd
}

func secretUnsetCommand(c *session.CLI) *cobra.Command {
	var opts deployOptions
	cmd := &cobra.Command{
		Use: "delete POOL NAME...", Args: cobra.MinimumNArgs(2), ValidArgsFunction: command.CompletePools(c, 1),
		Short:   "Delete secrets in one release",
		Long:    "Delete secrets and wait for the rollout. Earlier releases keep them, for rollbacks.",
		Example: "  doproxy secret delete web OLD_API_KEY",
	}
	command.DryRunFlag(cmd, &opts.dryRun, "show which secrets would be removed")
	opts.wait = command.WaitFlags(cmd)
	opts.guard.flags(cmd)
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		if err := checkSecretArguments(args); err != nil {
			return err
		}
		pool, err := s.Pool(output.PoolName(args[0]), false)
		if err != nil {
			return err
		}
		for _, name := range args[1:] {
			if pool.GetTemplate().GetContainer().GetSecrets()[name] == "" {
				s.Warnf("pool %s has no secret %s", output.PoolID(pool.GetName()), name)
			}
		}
		return sendDeploy(s, pool.GetName(), nil, args[1:], &opts)
	})
	return cmd
}

// checkSecretArguments checks a pool and names. Its errors quote neither, because a wrong one may be a value.
func checkSecretArguments(args []string) error {
	for i, arg := range args {
		if strings.Contains(arg, "=") || i > 0 && inventory.Checks["env"](arg+"=") != "" {
			return clierr.Usagef("argument %d is not a name of letters, digits and _: pass values at the prompt, on standard input or "+
				"with -f FILE, so that they stay out of your shell's history", i+1)
		}
	}
	return nil
}

// readSecretValues prompts for values, or reads one from standard input.
func readSecretValues(s *session.Session, names []string) (values map[string]string, err error) {
	values = map[string]string{}
	for _, name := range names {
		var value string
		switch {
		case s.Options.Interactive(s.In):
			value, err = s.ReadSecret(name + ": ")
		case len(names) > 1:
			err = clierr.Usagef("standard input is the value of one NAME: to set several, pass NAME=value lines with -f -")
		default:
			value, err = readSecretInput(s, "-")
			value = trimSingleLine(value)
		}
		switch {
		case err != nil:
			return nil, err
		case value == "": // usually an undefined variable in a script
			return nil, clierr.Usagef("the value of %s is empty: if that is intended, pass the line %[1]s= with -f", name)
		case !utf8.ValidString(value):
			return nil, clierr.Usagef("the value of %s is not UTF-8 text: encode it with base64", name)
		}
		values[name] = value
	}
	return values, nil
}

// trimSingleLine removes the line break that echo adds. A value of several lines keeps it, because an SSH key is invalid without it.
func trimSingleLine(value string) string {
	line, rest, _ := strings.Cut(value, "\n")
	if rest != "" {
		return value
	}
	return strings.TrimSuffix(line, "\r")
}

// readSecretsFile parses an env file. An empty name means no file.
func readSecretsFile(s *session.Session, file string) (values map[string]string, err error) {
	if file == "" {
		return values, nil
	}
	text, err := readSecretInput(s, file)
	if err != nil {
		return nil, err
	}
	values, warnings, err := envfile.ParseSecrets([]byte(text))
	if err != nil {
		return nil, clierr.Usagef("secrets file %s: %v", file, err)
	}
	for _, warning := range warnings {
		s.Warnf("secrets file %s: %s", file, warning)
	}
	return values, nil
}

// readSecretInput reads a file, or standard input for "-". The cluster applies the exact limit, which does not count comments.
func readSecretInput(s *session.Session, file string) (string, error) {
	const maxInput = 1 << 20
	in := s.In
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return "", clierr.Usagef("cannot read the secrets: %v", err)
		}
		defer f.Close()
		in = f
	}
	data, err := io.ReadAll(io.LimitReader(in, maxInput+1))
	switch {
	case err != nil:
		return "", clierr.Usagef("cannot read the secrets: %v", err)
	case len(data) > maxInput:
		return "", clierr.Usagef("the input is too large: a pool's secrets may have %d KiB in total", inventory.MaxSecretBytes>>10)
	}
	return string(data), nil
}

type secretRow struct {
	Name    string `json:"name"`
	Version string `json:"version"`
}

func listSecrets(s *session.Session, args []string) error {
	pool, err := s.Pool(output.PoolName(args[0]), false)
	if err != nil {
		return err
	}
	hashes, rows := pool.GetTemplate().GetContainer().GetSecrets(), []secretRow{}
	for name, hash := range lists.ByKey(hashes) {
		version := fmt.Sprintf("%.12s", strings.TrimPrefix(hash, "sha256:"))
		rows = append(rows, secretRow{output.Sanitize(name), output.Sanitize(version)})
	}
	result := map[string]any{"secrets": rows}
	if len(rows) == 0 {
		return s.Showf(result, "Pool %s has no secrets. Add one with `doproxy secret set`.\n", output.PoolID(pool.GetName()))
	}
	table := output.TableOf(rows, []view.Column[secretRow]{
		{Head: "NAME", Cell: func(r secretRow) view.Cell { return view.Cell{Text: r.Name} }},
		{Head: "VERSION", Cell: func(r secretRow) view.Cell { return view.Cell{Text: r.Version} }},
	})
	return s.Show(result, s.Style.Table(s.Options.Now(), table, s.Format == "table"))
}
