package agent_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/digitalocean"
	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// TestTokenScopes: the leader says which scopes its token lacks, and whether it has needless ones.
func TestTokenScopes(t *testing.T) {
	least := digitalocean.LeastScopes()
	without := func(scopes ...string) []string {
		return slices.DeleteFunc(slices.Clone(least), func(s string) bool { return slices.Contains(scopes, s) })
	}
	for name, test := range map[string]struct {
		scopes []string
		want   map[inventory.EventType]string // what the message names
	}{
		"enough":            {least, nil},
		"a read is missed":  {without("vpc:read", "sizes:read"), map[inventory.EventType]string{condition.TokenMissingScopes: "sizes:read, vpc:read"}},
		"a write is missed": {without("droplet:create"), map[inventory.EventType]string{condition.TokenMissingScopes: "droplet:create"}},
		"those of launch":   {append(without(), digitalocean.LaunchScopes()...), nil},
		"too much":          {append(without(), "billing:read"), map[inventory.EventType]string{condition.TokenExcessScopes: "billing:read"}},
	} {
		t.Run(name, func(t *testing.T) {
			cloud := dosim.Options{LimitedTokens: map[string][]string{agenttest.Token: test.scopes}}
			agenttest.Run(t, agenttest.Options{Nodes: 1, Cloud: cloud}, func(c *agenttest.Cluster) {
				c.Doproxy("scale", "web=1", "--no-wait")
				if test.want == nil {
					c.AwaitServing("web", 1)
				}
				time.Sleep(time.Minute) // a new leader delays the check
				c.Await("the leader says what is wrong with its token", func() error {
					got := map[inventory.EventType]string{}
					for _, condition := range c.Conditions() {
						if strings.HasPrefix(string(condition.Type), "token.") {
							got[condition.Type] = condition.Message
						}
					}
					for kind, scopes := range test.want {
						if !strings.Contains(got[kind], scopes) {
							return errors.New("it does not name " + scopes + ": " + got[kind])
						}
					}
					if len(got) != len(test.want) {
						t.Fatalf("too many conditions: %v", got)
					}
					return nil
				})
			})
		})
	}
}
