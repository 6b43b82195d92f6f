// Command doproxy scales DigitalOcean droplets behind HAProxy: the agent that
// each load balancer runs, and the command line that talks to it.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/doproxy/doproxy/internal/app"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/inventory/secret"
)

// version is set by the linker.
var version string

func main() {
	secret.HideArguments()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	// A second signal ends the program immediately.
	context.AfterFunc(ctx, stop)
	code := cli.Execute(ctx, app.Command(version), os.Args[1:])
	stop()
	os.Exit(code)
}
