// Command makedisks builds the disks from which the tests boot whole machines, unless they are in the cache.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"

	"github.com/doproxy/doproxy/cloud/dosim/machine"
	"github.com/doproxy/doproxy/internal/testutil/disks"
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "makedisks:", err)
		os.Exit(1)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()

	fmt.Fprintf(os.Stderr, "Preparing the machines' disks in %s. The first time takes a few minutes.\n", machine.DefaultCache())
	return disks.Build(ctx)
}
