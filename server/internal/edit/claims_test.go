package edit

import (
	"fmt"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
)

// TestManyClaim: an error about hundreds of pools that all want the same can be read.
func TestManyClaim(t *testing.T) {
	pools := map[string]*inventory.Pool{}
	for i := range 200 {
		name := fmt.Sprintf("p%d", i)
		pools[name] = &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: name, HostnamePrefix: "web"}}
	}
	c := ClaimsOf(inventory.MapOf(pools))
	var v api.Violations
	for name, p := range pools {
		CheckClaims(&v, c, p.PoolSpec, name+".")
	}
	if len(v) != 2*len(pools) {
		t.Errorf("%d pools have the same prefix and requests, and %d violations", len(pools), len(v))
	}
	if message := v.String(); len(message) > 4096 || !strings.HasSuffix(message, "; and 380 more") {
		t.Errorf("the message has %d bytes: … %s", len(message), message[len(message)-100:])
	}
}
