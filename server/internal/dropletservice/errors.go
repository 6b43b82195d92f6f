package dropletservice

import (
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
)

func dropletNotFound(names []string) error {
	quoted, missing := make([]string, len(names)), make([]string, len(names))
	for i, n := range names {
		quoted[i], missing[i] = api.Quote(n), n
		if !strings.Contains(n, "/") {
			missing[i] = api.DropletName("-", n)
		}
	}
	return &api.Error{Code: codes.NotFound, Reason: api.ReasonDropletNotFound, Claim: api.NothingChanged,
		Message: fmt.Sprintf("droplet %s not found: list droplets with doproxy droplet list",
			strings.Join(quoted, ", ")),
		Metadata: map[string]string{"droplets": strings.Join(names, " ")}, Missing: missing}
}

func inventoryChanged(have string) error {
	return &api.Error{Code: codes.Aborted, Reason: api.ReasonInventoryChanged, Claim: api.NothingChanged,
		Message:  "the inventory changed since it was printed: run doproxy droplet list again",
		Metadata: map[string]string{"etag": have}}
}
