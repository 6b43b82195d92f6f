package setup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"syscall"

	"github.com/doproxy/doproxy/internal/agent"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/config"
)

// The agent imports the script's droplets when its own doproxy.yml has the script's keys. So setup adds them to that file until the
// cluster is created, with copies of the files that they name: the agent cannot read a home directory.
const (
	importBegin     = "# Begin of an import. `doproxy setup` removes these keys when it has succeeded.\n"
	importEnd       = "# End of the import.\n"
	inventorySuffix = ".import-inventory"
	userDataSuffix  = ".import-user-data"
)

var importKeys = regexp.MustCompile("(?s)" + regexp.QuoteMeta(importBegin) + ".*" + regexp.QuoteMeta(importEnd))

// prepareImport reads the inventory that FILE names, if this run creates the cluster.
func (s *setup) prepareImport(ctx context.Context, served string) error {
	data, err := os.ReadFile(s.options.file)
	if err != nil {
		return &cli.Failure{Op: op, Err: err, Exit: cli.ExitUsage}
	}
	f, err := config.Decode(s.options.file, data)
	if err != nil {
		return &cli.Failure{Op: op, Err: err, Exit: cli.ExitUsage}
	}
	if f.InventoryFile == "" {
		return nil
	}

	isNew, err := createsCluster(ctx, f)
	if err != nil {
		return fmt.Errorf("cannot find out whether the cluster already exists: %w", err)
	}
	if !isNew {
		s.console.Warnf("the cluster already exists, so inventory_file %q is not imported: to add its droplets, use `doproxy droplet import`",
			f.InventoryFile)
		return nil
	}

	if s.keepsScript, err = keepsScript(served, f.InventoryFile); err != nil {
		return err
	}
	s.imported, err = readImport(s.options.file, f, s.keepsScript)
	if err == nil && s.imported == nil {
		s.console.Noticef("inventory_file %q is missing or empty, so no droplets are imported", f.InventoryFile)
	}
	return err
}

// createsCluster reports whether setting up this node with a file creates a cluster, or continues to.
func createsCluster(ctx context.Context, f *config.File) (bool, error) {
	if exists(foundingFile) {
		return true, nil
	}
	if isMember() {
		return false, nil
	}

	// The token is not installed yet, and a node that never leads needs none.
	store := config.File{Cluster: f.Cluster, Store: f.Store, Etcd: f.Etcd, StateDir: f.StateDir, NeverLead: true}
	data, err := store.YAML()
	if err != nil {
		return false, err
	}
	cfg, err := config.Parse(configFile, data, os.LookupEnv)
	if err != nil {
		return false, err
	}
	hasCluster, err := agent.HasCluster(ctx, cfg)
	return !hasCluster, err
}

// readImport returns what a new cluster imports from a file with inventory_file, or nil if that lists no droplets.
func readImport(file string, f *config.File, keepsScript bool) (*config.ScriptImport, error) {
	imported, err := config.ReadScriptImport(file, f)
	switch {
	case errors.Is(err, fs.ErrNotExist) && !keepsScript:
		return nil, nil
	case err != nil:
		return nil, &cli.Failure{Op: op, Err: err, Exit: cli.ExitUsage,
			Fix: []string{"set inventory_file to a file with one droplet ID on each line"}}
	case imported == nil && keepsScript:
		return nil, refuse("add their IDs to that file, one on each line",
			"%s: inventory_file: %q lists no droplets, but HAProxy serves droplets of the DOProxy script", file, f.InventoryFile)
	case imported == nil:
		return nil, nil
	case !f.IsLegacy():
		return nil, refuse("remove the key, and run `doproxy droplet import --pool POOL` with that file after the setup",
			"%s: inventory_file: %q lists droplets, but without droplet_options they belong to no pool", file, f.InventoryFile)
	case len(imported.Droplets) > config.DefaultMax:
		return nil, refuse("copy the script's files to /etc/doproxy, and run `doproxy setup` without a file",
			"%s: inventory_file: %q lists %d droplets, but the file's pool allows %d", file, f.InventoryFile, len(imported.Droplets),
			config.DefaultMax)
	}
	return imported, nil
}

// addImport adds the script's keys to a node's file. The copies get that file's group, which is the agent's.
func addImport(file string, imported *config.ScriptImport) error {
	info, err := os.Stat(file)
	if err != nil {
		return err
	}
	for suffix, data := range map[string][]byte{inventorySuffix: imported.Inventory, userDataSuffix: imported.UserData} {
		if err := writeLike(info, file+suffix, data); err != nil {
			return err
		}
	}

	keys, err := imported.Keys(filepath.Base(file)+inventorySuffix, filepath.Base(file)+userDataSuffix)
	if err != nil {
		return err
	}
	return replaceImportKeys(file, importBegin+string(keys)+importEnd)
}

// removeImport undoes addImport, if anything is left of it.
func removeImport(file string) error {
	if err := replaceImportKeys(file, ""); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return remove(file+inventorySuffix, file+userDataSuffix)
}

func replaceImportKeys(file, keys string) error {
	info, err := os.Stat(file)
	if err != nil {
		return err
	}
	data, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	return writeLike(info, file, append(importKeys.ReplaceAll(data, nil), keys...))
}

// writeLike writes a file with the mode and the owner of another.
func writeLike(other fs.FileInfo, path string, data []byte) error {
	changed, err := write(path, data, other.Mode().Perm())
	owner, hasOwner := other.Sys().(*syscall.Stat_t)
	if err != nil || !changed || !hasOwner {
		return err
	}
	return os.Chown(path, int(owner.Uid), int(owner.Gid))
}
