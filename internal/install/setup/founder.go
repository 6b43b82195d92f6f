package setup

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path"
	"strings"

	"github.com/doproxy/doproxy/internal/agent"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/config"
)

// foundingFile exists on the node that creates a cluster, until its setup has succeeded. Only that setup applies FILE: anywhere else,
// or later, the file may be older than the cluster's pools and settings.
const foundingFile = "/etc/doproxy/founding"

// decideFounder must run before the agent starts, because the first agent on an etcd creates the cluster.
func (s *setup) decideFounder(ctx context.Context) error {
	if s.join {
		return remove(foundingFile)
	}
	if s.document == "" || exists(foundingFile) {
		return nil
	}
	cfg, err := config.Load(configFile, os.LookupEnv)
	if err != nil {
		return err
	}
	hasCluster, err := agent.HasCluster(ctx, cfg)
	if err != nil {
		return fmt.Errorf("cannot find out whether the cluster already exists: %w", err)
	}
	if hasCluster {
		return nil
	}
	_, err = write(foundingFile, []byte("This node is creating a cluster. Run `doproxy setup FILE` again to finish.\n"), 0o600)
	return err
}

// reportDifferences says whether FILE differs from the existing cluster. The node is set up either way, so this never fails.
func (s *setup) reportDifferences(ctx context.Context, cfg *config.Config) {
	kept := "the cluster already exists, so its pools and settings were not changed"
	fix := "preview the file with `doproxy apply --dry-run -f " + shellWord(s.document) + "`, and apply it only if it is current"

	var parts []string
	plan, err := cli.Call(ctx, s.opts, "apply", "--dry-run", "--remove-safeguards", "-f", s.document, ownServer(cfg))
	if err == nil {
		parts, err = changedParts(plan)
	}
	switch {
	case err != nil:
		s.console.Warnf("%s. %s could not be compared with them: %s", kept, s.document, fix)
	case len(parts) > 0:
		s.console.Warnf("%s. %s differs in %s: %s", kept, s.document, strings.Join(parts, ", "), fix)
	}
}

// changedParts names what the JSON output of `doproxy apply` changes.
func changedParts(output []byte) (parts []string, err error) {
	type change struct {
		Pool    struct{ Name string }
		Created bool
		Changes []json.RawMessage
	}
	var plan struct {
		Applied  []change
		Settings change
	}
	if err := json.Unmarshal(output, &plan); err != nil {
		return nil, err
	}

	for _, c := range plan.Applied {
		if c.Created || len(c.Changes) > 0 {
			parts = append(parts, "pool "+path.Base(c.Pool.Name))
		}
	}
	if len(plan.Settings.Changes) > 0 {
		parts = append(parts, "the settings")
	}
	return parts, nil
}
