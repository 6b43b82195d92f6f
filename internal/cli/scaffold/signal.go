package scaffold

import (
	"cmp"
	"strings"

	"github.com/doproxy/doproxy/internal/cli/scaffold/manifest"
	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

// scriptRunner matches the package managers that run a script with `sh -c`. Debian's sh does not pass SIGINT on, and keeps waiting.
var scriptRunner = lazyregexp.New(`(?:^|[\s/])(npm|npx|pnpm|yarn)(?:\s|$)`)

// chooseStopSignal returns a process's signal, or SIGTERM if that one would not reach the application.
func (a *App) chooseStopSignal(image *image, p manifest.Process) string {
	runner := scriptRunner.FindStringSubmatch(lastProgram(image.commandLine(p.Command)))
	signal := cmp.Or(p.StopSignal, image.stopSignal)
	if runner == nil || strings.TrimPrefix(signal, "SIG") != "INT" {
		return p.StopSignal
	}
	a.warnf("%s may not pass SIGINT to the application, so its pool has stop_signal SIGTERM: "+
		"handle that signal, or run node directly and set SIGINT", runner[1])
	return "SIGTERM"
}
