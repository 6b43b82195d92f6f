package clustercmd

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// nodeVersion is the JSON form of a node's version.
type nodeVersion struct {
	Node    string `json:"node"`
	Version string `json:"version"`
}

func versionCommand(c *session.CLI) *cobra.Command {
	var own bool
	cmd := &cobra.Command{
		Use: "version", GroupID: command.GroupCluster,
		Short:   "Show the client and node versions",
		Long:    "Show the client and node versions. On a machine with no cluster or agent configured, show only the client's.",
		Example: "  doproxy version\n  doproxy version --client",
	}
	cmd.Flags().BoolVar(&own, "client", false, "show only the client version, without contacting a node")
	cmd.RunE = c.Run(func(s *session.Session, _ []string) error {
		version := cmd.Root().Version
		s.Print("client: " + output.OrDash(version) + "\n")
		nodes, failure := []nodeVersion{}, error(nil)
		if !own {
			var res *doproxyv1.GetStatusResponse
			res, failure = s.Status(1)
			nodes = append(nodes, versions(res)...)
		}
		if failure != nil && isUnconfigured(s) {
			failure = nil
		}
		if err := s.Show(map[string]any{"client": version, "nodes": nodes}, versionsText(nodes)); err != nil {
			return err
		}
		return failure
	})
	return cmd
}

// agentConfig is the file that every installed agent reads.
const agentConfig = "/etc/doproxy/doproxy.yml"

// isUnconfigured reports whether nothing names a cluster, and this machine has no sign of an agent.
func isUnconfigured(s *session.Session) bool {
	isMissing := func(path string) bool {
		_, err := os.Stat(path)
		return errors.Is(err, fs.ErrNotExist)
	}
	isDefault := s.Via.Servers.From == "default" && s.Flags.Context == ""
	return isDefault && isMissing(agentConfig) && isMissing(strings.TrimPrefix(client.DefaultServer, "unix://"))
}

// versions returns the versions of the live nodes, the connected node first.
func versions(res *doproxyv1.GetStatusResponse) (nodes []nodeVersion) {
	res = output.Sanitized(res)
	for _, n := range res.GetNodes() {
		if n.GetVersion() == "" {
			continue // unresponsive
		}
		v := nodeVersion{output.NodeID(n.GetName()), n.GetVersion()}
		if v.Node == output.NodeID(res.GetNode()) {
			nodes = slices.Insert(nodes, 0, v)
		} else {
			nodes = append(nodes, v)
		}
	}
	return nodes
}

// versionsText groups the nodes by version, one line each.
func versionsText(nodes []nodeVersion) string {
	var order []string
	on := map[string][]string{}
	for _, n := range nodes {
		if on[n.Version] == nil {
			order = append(order, n.Version)
		}
		on[n.Version] = append(on[n.Version], n.Node)
	}
	var b strings.Builder
	for _, version := range order {
		fmt.Fprintf(&b, "server: %s (%s)\n", version, strings.Join(on[version], ", "))
	}
	return b.String()
}
