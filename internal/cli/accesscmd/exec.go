package accesscmd

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/container/unit"
	"github.com/doproxy/doproxy/internal/remote/openssh"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func execCommand(c *session.CLI) *cobra.Command {
	return containerCommand(c, false, &cobra.Command{
		Use: "exec POOL -- COMMAND ...", Short: "Run a command in a serving container",
		Long:    "Run a command in a serving container. It shares the application's files and memory, and ends with it.",
		Example: "  doproxy exec web -- sh\n  doproxy exec web --droplet web-3 -- ps aux",
	})
}

func runCommand(c *session.CLI) *cobra.Command {
	return containerCommand(c, true, &cobra.Command{
		Use: "run POOL -- COMMAND ...", Short: "Run a console or a one-off command in a new container",
		Long: "Run a command in a new container with the pool's current release and secrets.\n" +
			"Its droplet's deletion waits for it, for at most an hour.",
		Example: "  doproxy run web -- bin/rails console\n  doproxy run web -- python manage.py shell < fix.py",
	})
}

// containerCommand adds what exec and run share.
func containerCommand(c *session.CLI, isNew bool, cmd *cobra.Command) *cobra.Command {
	var login openssh.Login
	var needsTerminal bool
	req := &doproxyv1.AnnounceCommandRequest{NewContainer: isNew}
	cmd.GroupID, cmd.ValidArgsFunction = command.GroupPools, command.CompletePools(c, 1)
	cmd.Long += "\n\nThis needs an admin's SSH access. Without it, use `doproxy job run POOL -- COMMAND`.\n" +
		"No shell interprets the arguments. The exit code is the command's, or 255 if ssh fails."
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		// Without the dashes, the command's flags would be taken for doproxy's.
		if cmd.ArgsLenAtDash() != output.If(cmd.Flags().Changed("pool"), 0, 1) || len(args) < 2 {
			return clierr.ArgumentError(cmd.Name() + ": specify POOL -- COMMAND, as in `" + cmd.CommandPath() + " web -- sh`")
		}
		return nil
	}
	f := cmd.Flags()
	f.StringVar(&req.Droplet, "droplet", "", "`HOSTNAME` of the droplet (default: a healthy one)")
	f.StringVar(&login.Identity, "identity", "", identityUsage)
	f.BoolVarP(&needsTerminal, "tty", "t", false, "allocate a terminal (default: if input and output are terminals)")
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		if _, _, isTerminal := session.TerminalSize(s.Out.W); !f.Changed("tty") {
			needsTerminal = isTerminal && s.Options.Interactive(s.In)
		}
		req.Pool = api.PoolName(api.ID(args[0]))
		script := []string{output.If(isNew, unit.RunScript, fmt.Sprintf(unit.ExecScript, needsTerminal))}
		for _, word := range args[1:] {
			req.Command, script = append(req.Command, strings.ToValidUTF8(word, "?")), append(script, openssh.Quote(word))
		}
		chosen, err := s.AnnounceCommand(s.Ctx, req)
		if err != nil {
			return err
		}
		if !isNew && req.GetDroplet() == "" { // the command may change the state of this container alone
			s.Noticef("running on droplet %s only; choose another with --droplet", chosen.GetDroplet())
		}
		err = runSSH(s, login, chosen.GetDroplet(), strings.Join(script, " "), output.If(needsTerminal, "-tt", "-T"))
		return explainFailure(s, err, args[0], args[1])
	})
	return cmd
}

// explainFailure adds advice to the error of a command, which may be nil.
func explainFailure(s *session.Session, err error, pool, program string) error {
	if err == nil {
		return nil
	}
	explainAssignment(s, program)
	if s.Fail(err).ExitCode() == clierr.ExitDenied {
		return s.Fail(err, "without SSH, use `doproxy job run "+api.ID(pool)+" -- COMMAND`")
	}
	return err
}

var assignment = regexp.MustCompile(`^([A-Za-z_]\w*)=`)

// explainAssignment says why a command that starts with NAME=value may have failed. An entrypoint may accept it, so it is not rejected.
func explainAssignment(s *session.Session, program string) {
	if m := assignment.FindStringSubmatch(program); m != nil {
		s.Noticef("no shell sets %[1]s: to set it, start the command with `env %[1]s=...`", m[1])
	}
}
