package clustercmd

import (
	"bufio"
	"context"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/cli/session"
)

func topCommand(c *session.CLI) *cobra.Command {
	return &cobra.Command{
		Use: "top [POOL]", GroupID: command.GroupCluster,
		Short: "Show live traffic, errors and latency, problems first",
		Long: `Show the last 10 seconds of traffic by pool and load balancer, or with POOL by droplet, until
q or Ctrl-C. Errors come from the application (app) or the load balancer (LB).

In a pipe or with -o json, print the status and traffic once.`,
		Example: "  doproxy top\n  doproxy top web\n  doproxy top web -o json | jq '.traffic.pools[].droplets'",
		RunE:    c.Run(runTop),
	}
}

func runTop(s *session.Session, args []string) error {
	q := statusQuery{events: defaultEvents, readKeys: true}
	if len(args) > 0 {
		q.pool = output.PoolName(args[0])
	}
	layout := func(st output.Style, r statusReport) []string {
		return render.NewStatus(st, s.Options.Now(), r.status, r.traffic).Top(q.pool, r.droplets)
	}
	if isLive(s) {
		return watchStatus(s, q, layout)
	}
	return showStatus(s, q, layout)
}

// quitOnKey cancels the session when q or Ctrl-C is pressed, if the input is a terminal.
func quitOnKey(s *session.Session) (restore func()) {
	in, isFile := s.In.(*os.File)
	if !isFile {
		return func() {}
	}
	fd := int(in.Fd())
	previous, err := term.MakeRaw(fd)
	if err != nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(s.Ctx)
	s.Ctx = ctx
	go func() { // a read from a terminal cannot be interrupted, so this may last until the process exits
		defer cancel()
		const ctrlC = 3
		for keys := bufio.NewReader(in); ; {
			if key, err := keys.ReadByte(); err != nil || key == 'q' || key == ctrlC {
				return
			}
		}
	}()
	return func() { _ = term.Restore(fd, previous) }
}
