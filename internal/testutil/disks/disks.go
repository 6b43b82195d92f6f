// Package disks prepares everything that the tests' whole machines boot from, so that no download counts against a test's deadline.
package disks

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/doproxy/doproxy/cloud/dosim/machine"
)

// Build puts the base tree and the container layer of each Debian release into machine.DefaultCache. It returns immediately if they
// are there, and takes minutes otherwise.
func Build(ctx context.Context) error {
	var builds errgroup.Group
	for _, suite := range []string{machine.Debian12, machine.Debian13} {
		builds.Go(func() error {
			if _, err := machine.BuildBase(ctx, machine.DefaultCache(), suite); err != nil {
				return err
			}
			_, err := machine.BuildContainerLayer(ctx, machine.DefaultCache(), suite)
			return err
		})
	}
	return builds.Wait()
}
