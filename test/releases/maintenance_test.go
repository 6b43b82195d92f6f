package releases_test

import (
	"fmt"
	"testing"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/test/agenttest"
)

func TestMaintenanceOffJudgesAReleaseFromMeanwhile(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		for exit, b := range map[int]dosim.Behaviour{0: works, 4: failsAll} {
			t.Run(fmt.Sprintf("%d nodes, exit code %d", nodes, exit), func(t *testing.T) {
				runWith(t, agenttest.Options{Nodes: nodes}, shop("min: 2"), func(s site) {
					s.script("shop", "v2", b)
					s.expect(0, "maintenance on shop")
					s.expect(0, "deploy shop shop:v2")

					clients := s.StartClients("shop")
					defer clients.Stop()
					s.expect(exit, "maintenance off shop", "deployed during maintenance", "doproxy rollback shop")
				})
			})
		}
	}
}

//test:tier core
func TestNewSecretNamesTheVariableThatItOverrides(t *testing.T) {
	run(t, "- {name: shop, min: 1, backend: {hosts: [shop.test]}, template: {container: {image: 'shop:v1', env: {MODE: live}}}}\n", func(s site) {
		s.expect(0, "deploy shop shop:v1 --secrets-file "+s.file("MODE=sandbox-mode-1\n"), "a secret overrides MODE")
		s.wantNone(s.expect(0, "deploy shop shop:v2"), "a secret overrides")
	})
}
