package agent_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/test/agenttest"
)

// A file of this size takes several transactions, and so has an operation even if it waits for nothing.
func TestLargeFileIsUnchanged(t *testing.T) {
	t.Parallel()
	runDeployTest(t, agenttest.Options{}, func(d deployTest) {
		var text strings.Builder
		text.WriteString("pools:\n")
		for i := range 70 {
			fmt.Fprintf(&text, "- {name: p%d, desired: 0, backend: {hosts: [p%[1]d.test]}, "+
				"template: {region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64}}\n", i)
		}
		file := writeFile(t, text.String())
		d.expect(0, "p69", "apply", "--yes", file)
		d.expect(0, "p69: unchanged", "apply", "--yes", file)
	})
}
