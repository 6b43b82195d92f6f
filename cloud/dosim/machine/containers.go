package machine

import (
	"context"
	_ "embed" // of the recipe
	"strings"

	"github.com/doproxy/doproxy/internal/container/unit"
)

//go:embed containers.sh
var containersRecipe string

// shipperPackages are what the manual's log shipper installs.
const shipperPackages = "rsyslog rsyslog-gnutls"

// BuildContainerLayer returns the files that a machine needs on top of its base tree to run a pool's container. Like BuildBase, it
// downloads packages on the first call.
func BuildContainerLayer(ctx context.Context, cache, suite string) (string, error) {
	include := strings.ReplaceAll(unit.Packages+" "+shipperPackages, " ", ",")
	return buildOnce(ctx, cache, suite, containersRecipe+MetadataURL+include, func(dir string) error {
		return runIsolated(ctx, cache, "sh", "-euc", containersRecipe, "containers.sh", suite, dir, MetadataURL, include)
	})
}

func (s Spec) runsContainer() bool {
	_, ok := unit.ParseUserData(s.UserData)
	return ok
}
