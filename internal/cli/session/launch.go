package session

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
)

// LaunchFile is what `doproxy launch` records in a cluster directory.
const LaunchFile = "launch.json"

// withUnfinishedLaunch replaces the fixes of a command that found no local agent, if a launch from this machine has not finished.
func (s *Session) withUnfinishedLaunch(f *clierr.Failure) *clierr.Failure {
	contexts := s.ClientOptions().ContextPath()
	if contexts == "" || !client.IsAgentMissing(f.Err) {
		return f
	}

	root := filepath.Join(filepath.Dir(contexts), "clusters")
	clusters, _ := os.ReadDir(root) // without the directory, nothing was launched
	var fixes []string
	for _, cluster := range clusters {
		var record struct {
			Nodes      int
			Undone     bool
			Unfinished *struct{ File string }
		}
		data, _ := os.ReadFile(filepath.Join(root, cluster.Name(), LaunchFile)) // a missing file is not JSON
		if json.Unmarshal(data, &record) != nil || record.Unfinished == nil || record.Undone {
			continue
		}
		command := strings.TrimSpace(fmt.Sprintf("doproxy launch --name %s --nodes %d %s", cluster.Name(), record.Nodes, record.Unfinished.File))
		fixes = append(fixes, "a launch is unfinished: unless it is still running, resume it with `"+command+"`")
	}
	if len(fixes) > 0 {
		f.Fix = fixes
	}
	return f
}
