package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
)

// maxUserDataFile bounds what is read. gzip may unpack to more than DigitalOcean takes.
const maxUserDataFile = 1 << 20

// userDataReader returns what reads the user data that a pool's template refers to, on this
// node. Its errors say what to do about them.
func userDataReader(cfg *config.Config) func(inventory.UserDataSource) (string, error) {
	return func(source inventory.UserDataSource) (string, error) {
		kind, name, err := source.Parse()
		if err != nil {
			return "", fmt.Errorf("user data %q %w", string(source), err)
		}
		dir, fix := cfg.UserDataDir, "install the file on every node that can become leader, readable by the agent's user"
		if kind == inventory.UserDataCredential {
			dir, fix = os.Getenv("CREDENTIALS_DIRECTORY"), "add LoadCredential="+name+":FILE to doproxy.service on "+
				"every node that can become leader"
			if dir == "" {
				return "", fmt.Errorf("cannot read the user data %s on %s: systemd passed no credentials: %s", source, cfg.Node, fix)
			}
		}
		data, err := readWithin(dir, name)
		if err != nil {
			return "", fmt.Errorf("cannot read the user data %s on %s: %w: %s", filepath.Join(dir, name), cfg.Node, err, fix)
		}
		text, err := config.DecodeUserData(filepath.Join(dir, name), data)
		if err != nil {
			return "", fmt.Errorf("user data on %s: %w", cfg.Node, err)
		}
		return text, nil
	}
}

// readWithin reads a file that is in a folder, whatever links there are.
func readWithin(dir, name string) ([]byte, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, reason(err)
	}
	defer root.Close()
	info, err := root.Stat(name)
	switch {
	case err != nil:
		return nil, reason(err)
	case !info.Mode().IsRegular(): // to open a pipe may take for ever
		return nil, errors.New("it is not a regular file")
	case info.Size() > maxUserDataFile:
		return nil, fmt.Errorf("it is %d bytes long, the limit is %d", info.Size(), maxUserDataFile)
	}
	data, err := root.ReadFile(name)
	return data, reason(err)
}

// reason takes the file's name off an error, for it is shown beside it.
func reason(err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e.Err
	}
	return err
}
