package config

import (
	"os"
	"path/filepath"
)

// NodeFiles returns the absolute paths of the files and directories that another node needs to run with this node's doproxy.yml.
func (c *Config) NodeFiles() ([]string, error) {
	data, err := os.ReadFile(c.File)
	if err != nil {
		return nil, err
	}
	f, err := Decode(c.File, data)
	if err != nil {
		return nil, err
	}
	paths := []string{c.UserDataDir}
	for _, own := range f.ownFiles() {
		if filepath.IsAbs(own.value) {
			paths = append(paths, own.value)
		} else if own.value != "" {
			paths = append(paths, filepath.Join(filepath.Dir(c.File), own.value))
		}
	}
	return paths, nil
}
