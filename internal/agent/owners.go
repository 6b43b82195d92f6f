package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"
)

// restoreOwners gives root's files in a directory to the owner of the directory, which is the agent's user. It covers the files whose
// path within the directory starts with prefix. Commands that root runs on the agent's files end with it: the agent cannot start with a
// file that only root can read. It does nothing for other users.
func restoreOwners(dir, prefix string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	root, err := os.OpenRoot(dir) // the agent's user controls the contents, so no link may lead outside
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer root.Close()
	var owner *syscall.Stat_t
	err = fs.WalkDir(root.FS(), ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := root.Lstat(path)
		if err != nil {
			return err
		}
		switch file := info.Sys().(*syscall.Stat_t); {
		case owner == nil && file.Uid == 0:
			return fs.SkipAll // the agent runs as root
		case owner == nil:
			owner = file
		case file.Uid == 0 && strings.HasPrefix(path, prefix) && (info.IsDir() || file.Nlink == 1):
			return root.Lchown(path, int(owner.Uid), int(owner.Gid))
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("restore ownership of the files in %s: %w", dir, err)
	}
	return nil
}
