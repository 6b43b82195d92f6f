package setup

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/node"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const migrationGuide = "`doproxy help docs/migrating.md`"

// keepsScript reports whether an agent with this inventory_file keeps a configuration of HAProxy until it serves the same droplets.
func keepsScript(served, inventoryFile string) (bool, error) {
	former, err := node.FindFormer(node.FormerOptions{ConfigFile: served, InventoryFile: inventoryFile})
	return former.IsKept(), err
}

// prepareTakeover finds out what the script of 2015 has left, and rejects a setup that cannot take it over.
func (s *setup) prepareTakeover(ctx context.Context, served string) (err error) {
	if s.keepsScript, err = keepsScript(served, ""); err != nil {
		return err
	}
	if isInstalledDocument(s.options.file) {
		s.options.file = ""
	}
	if s.options.file != "" {
		if err := s.prepareImport(ctx, served); err != nil {
			return err
		}
	}
	if !s.keepsScript {
		return nil
	}

	switch {
	case s.join:
		s.console.Warnf("--join imports no droplets: HAProxy keeps the DOProxy script's configuration until the cluster serves all of them")
	case s.options.file == "":
		isEmpty, err := createsEmptyCluster(ctx)
		if err != nil {
			return err
		}
		if isEmpty {
			return refuse("run `doproxy setup doproxy.yml` in the script's directory ("+migrationGuide+"), or remove its servers from that file",
				"HAProxy serves droplets of the DOProxy script with %s, and a new cluster without a file would not import them", served)
		}
	}
	return checkRestart(ctx, served)
}

// createsEmptyCluster reports whether a setup without FILE creates a cluster that has no pools. The node's file may be all that an
// interrupted setup has left.
func createsEmptyCluster(ctx context.Context) (bool, error) {
	data, err := os.ReadFile(configFile)
	if errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	if err != nil {
		return false, err
	}
	f, err := config.Decode(configFile, data)
	if err != nil {
		return false, &cli.Failure{Op: op, Err: err, Exit: cli.ExitUsage}
	}
	if f.InventoryFile != "" || config.HasClusterKey(data) {
		return false, nil
	}
	return createsCluster(ctx, f)
}

// checkRestart fails if HAProxy would not start with its file, which a process from before a system upgrade may still be serving.
func checkRestart(ctx context.Context, served string) error {
	binary := haproxy.FindBinary()
	if !filepath.IsAbs(binary) { // it is not installed, and serves nothing
		return nil
	}
	err := run(ctx, binary, "-c", "-f", served)
	if err == nil {
		return nil
	}

	fix := "correct that file"
	if content, _ := os.ReadFile(served); oldHeaderLine.Match(content) {
		fix = "replace its whole X-Forwarded-Proto line with `" + haproxy.ScriptHeaderFix + "`"
	}
	return refuse(fix+" ("+migrationGuide+")", "HAProxy would not start again with %s: %w", served, err)
}

// oldHeaderLine matches the script's reqadd line, also if only its keyword was replaced.
var oldHeaderLine = regexp.MustCompile(`(?m)^[^#\n]*X-Forwarded-Proto:\\ http\s*$`)

// isInstalledDocument reports whether FILE is the node's own file, with keys of the cluster. The agent applies those itself, and setup
// would overwrite them.
func isInstalledDocument(file string) bool {
	given, err := os.Stat(file)
	if err != nil {
		return false
	}
	installed, err := os.Stat(configFile)
	if err != nil || !os.SameFile(given, installed) {
		return false
	}
	data, err := os.ReadFile(file)
	return err == nil && config.HasClusterKey(data) && !importKeys.Match(data)
}

// confirmTakeover asks before HAProxy's configuration is replaced.
func (s *setup) confirmTakeover(served string) error {
	when := ""
	if s.keepsScript {
		when = " once they serve all of its droplets and ports"
	}
	s.console.Warnf("HAProxy is already serving with %s. The cluster's pools replace that configuration%s; `doproxy leave` restores it",
		served, when)
	return s.console.Agree(op, "Let doproxy take over?", "add --yes to let doproxy take over")
}

// awaitImport waits until the agent has created the script's pool. Applying FILE before that would create it without its droplets.
func (s *setup) awaitImport(ctx context.Context, cfg *config.Config) error {
	s.console.Noticef("importing the droplets of inventory_file into pool %s", config.OldPool)
	return s.awaitStatus(ctx, cfg, func(status *pb.GetStatusResponse) *cli.Failure {
		if slices.ContainsFunc(status.GetPools(), func(p *pb.Pool) bool { return path.Base(p.GetName()) == config.OldPool }) {
			return nil
		}
		return &cli.Failure{Err: errors.New("the agent has not started the import"), Fix: []string{"see `journalctl -u doproxy`"}}
	})
}

// awaitTakeover waits until the agent has replaced the script's configuration, if HAProxy has that.
func (s *setup) awaitTakeover(ctx context.Context, cfg *config.Config) error {
	isKept := func() bool {
		isKept, err := keepsScript(cfg.HAProxy.ConfigFile, cfg.InventoryFile)
		return isKept || err != nil
	}
	if !isKept() {
		return nil
	}

	return s.awaitStatus(ctx, cfg, func(status *pb.GetStatusResponse) *cli.Failure {
		if c := formerCondition(status, cfg.Node); c != nil {
			return &cli.Failure{Err: errors.New(c.GetMessage()), Fix: []string{cmp.Or(c.GetFix(), "see `doproxy status`")}}
		}
		if isKept() {
			return &cli.Failure{Err: errors.New("HAProxy keeps serving with the script's configuration"), Fix: []string{"see `doproxy status`"}}
		}
		return nil
	})
}

// formerCondition returns why a node keeps the script's configuration, or nil if it reports no such reason.
func formerCondition(status *pb.GetStatusResponse, name string) *pb.Condition {
	for _, n := range status.GetNodes() {
		for _, c := range n.GetConditions() {
			if path.Base(n.GetName()) == name && c.GetType() == string(inventory.EventFormerConfiguration) {
				return c
			}
		}
	}
	return nil
}

// awaitStatus polls the agent until check returns nil. After readyTime it returns the last failure. The status is nil if the agent
// does not respond.
func (s *setup) awaitStatus(ctx context.Context, cfg *config.Config, check func(*pb.GetStatusResponse) *cli.Failure) error {
	deadline := time.Now().Add(readyTime)
	for {
		status, _ := readStatus(ctx, s.opts, cfg)
		f := check(status)
		if f == nil {
			return nil
		}
		if time.Now().After(deadline) {
			f.Op, f.Exit = op, cli.ExitTimeout
			f.Fix = append(f.Fix, "then run this command again ("+migrationGuide+")")
			return f
		}

		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(200 * time.Millisecond):
		}
	}
}
