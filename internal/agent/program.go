package agent

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/node"
)

// programInterval is the time between two looks at the program that is installed.
const programInterval = 5 * time.Second

// watchProgram reports when the program that this agent runs was replaced on the disk, and what its restart waits for.
func (a *agent) watchProgram(ctx context.Context, reporter *node.Reporter) error {
	installed, err := os.Executable()
	if err != nil {
		a.logger.Warn("cannot watch for newly installed versions", "error", err)
		<-ctx.Done()
		return ctx.Err()
	}
	var since time.Time
	before := ""
	for timing.Sleep(ctx, programInterval) == nil {
		message, fix := replacedProgram(a.cfg.Node, installed, "/proc/self/exe", cli.UpgradeFile)
		if message == before {
			continue
		}
		if before = message; message == "" {
			reporter.SetConditions(node.SourceProgram)
			continue
		}
		if since.IsZero() {
			since = timing.Stamp(a.o.Now())
		}
		reporter.SetConditions(node.SourceProgram, inventory.Condition{
			Key: string(condition.NodeUpgrade), Type: condition.NodeUpgrade, Node: a.cfg.Node, Since: since, Message: message, Fix: fix,
		})
	}
	return nil
}

// replacedProgram says that another program than the running one is installed; empty if none is. While an upgrade waits, the file waits
// says for what.
func replacedProgram(name, installed, running, waits string) (message, fix string) {
	now, err := os.Stat(installed)
	if err != nil {
		return "", "" // it is being replaced, or was removed
	}
	if own, err := os.Stat(running); err != nil || os.SameFile(now, own) {
		return "", ""
	}
	message = fmt.Sprintf("another version is installed on %s, but its agent still runs the previous one", name)
	if reason, err := os.ReadFile(waits); err == nil {
		return message + "; the restart is waiting: " + strings.TrimSpace(string(reason)), ""
	}
	return message, "restart it with `doproxy node restart " + name + "`"
}
