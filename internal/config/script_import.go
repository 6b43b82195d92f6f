package config

import (
	"fmt"
	"path/filepath"
)

// ScriptImport is what an agent needs to create the pool of the script of 2015 with its droplets.
type ScriptImport struct {
	// Droplets are the IDs in the inventory file.
	Droplets []int64
	// Inventory and UserData are the contents of the files.
	Inventory, UserData []byte

	keys File
}

// ReadScriptImport reads the files that f names, from the folder of file. It returns nil if the inventory lists no droplets.
// Unlike Load, it fails if they cannot be imported. The error wraps fs.ErrNotExist if the inventory file is missing.
func ReadScriptImport(file string, f *File) (*ScriptImport, error) {
	r := &resolver{problems: newProblems(file), world: machine(nil), file: f, dir: filepath.Dir(file)}
	path := r.path(f.InventoryFile)
	data, err := readBounded(path)
	if err != nil {
		return nil, fmt.Errorf("%s: inventory_file: %s cannot be read: %w", file, show(path), err)
	}
	ids, err := ParseInventory(path, data)
	if err != nil || len(ids) == 0 {
		return nil, err
	}

	s := &ScriptImport{Droplets: ids, Inventory: data, keys: File{SSHKeyIDs: f.SSHKeyIDs, DropletOptions: f.DropletOptions}}
	if f.UserdataFile != "" {
		s.UserData, _ = r.contents("userdata_file", f.UserdataFile)
	}
	return s, r.err()
}

// Keys returns the script's keys as YAML, for copies of its files at these paths.
func (s *ScriptImport) Keys(inventoryFile, userDataFile string) ([]byte, error) {
	f := s.keys
	f.InventoryFile = inventoryFile
	if len(s.UserData) > 0 {
		f.UserdataFile = userDataFile
	}
	return f.YAML()
}

// InventoryFile returns the value of inventory_file.
func (s *Shared) InventoryFile() string { return s.legacy.InventoryFile }

// HasScriptPool reports whether the script's keys define the file's only pool, OldPool.
func (s *Shared) HasScriptPool() bool { return s.legacy.DropletOptions != DropletOptionsFile{} }

// ReadScriptImport reads the file's inventory. See the function ReadScriptImport.
func (s *Shared) ReadScriptImport() (*ScriptImport, error) {
	return ReadScriptImport(s.path, &s.legacy)
}
