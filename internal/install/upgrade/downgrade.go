package upgrade

import (
	"cmp"
	"context"
	"debug/buildinfo"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/model/prose"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// ErrDowngrade means that the release is older than the installed version, and that the operator has not named it.
var ErrDowngrade = errors.New("this doproxy is older than the node's, so it would be a downgrade")

// maxNamedFeatures limits the settings that a rejection names.
const maxNamedFeatures = 20

// compare implements StepCompare. With force, an agent that does not respond is no obstacle, because the downgrade may be its repair.
func (h *host) compare(ctx context.Context, force bool) (Report, error) {
	to, err := formatsOf(ctx, h.file(binaryName))
	installed := CurrentFormats()
	if err := cmp.Or(err, checkLevels(installed, to)); err != nil {
		return Report{}, err
	}

	order := to.compare(installed)
	if order == 0 {
		built := commitTime(h.file(binaryName))
		return Report{Older: !built.IsZero() && built.Before(commitTime(installedProgram))}, nil
	}
	if to.Features >= installed.Features { // it ignores no setting
		return Report{Older: order < 0}, nil
	}

	var store *pb.Store
	err = h.call(ctx, func(ctx context.Context, c *client.Client) (err error) {
		store, err = c.GetStore(ctx, &pb.GetStoreRequest{KnownFeatures: int32(to.Features)})
		return err
	})
	if err != nil && !force {
		return Report{}, fmt.Errorf("cannot check which settings this older version would ignore (add --force to skip that): %w", err)
	}
	ignored := store.GetUnknownFeatures()
	ignored = prose.Shorten(ignored, maxNamedFeatures)
	if len(ignored) > 0 {
		return Report{}, fmt.Errorf("this older version would ignore %s: remove that first, or pass a newer release", strings.Join(ignored, ", "))
	}
	return Report{Older: true}, nil
}

// commitTime returns the time of the commit that a binary was built from, or zero if it has none.
func commitTime(binary string) (at time.Time) {
	if info, err := buildinfo.ReadFile(binary); err == nil {
		for _, s := range info.Settings {
			if s.Key == "vcs.time" {
				at, _ = time.Parse(time.RFC3339, s.Value)
			}
		}
	}
	return at
}
