package inventory

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// WriteFile writes a file that its owner alone can read, or changes nothing. A
// symbolic link stays, and what it leads to is written. What is no regular file,
// such as a pipe or a device, is written to as it is.
func WriteFile(path string, data []byte) error {
	target, err := followLinks(path)
	if err != nil {
		return err
	}
	info, err := os.Lstat(target)
	if err != nil || info.Mode().IsRegular() {
		return WritePrivate(target, data)
	}
	f, err := os.OpenFile(target, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	if _, err := f.Write(data); err != nil {
		_ = f.Close()
		return err
	}
	return f.Close()
}

// followLinks is the file that a path leads to. It need not exist. The links in
// /proc are files that a process has open, and stay as they are.
func followLinks(path string) (string, error) {
	const most = 40 // as Linux does (path_resolution(7))
	for range most {
		dir, err := filepath.EvalSymlinks(filepath.Dir(path))
		if err != nil {
			return "", err
		}
		path = filepath.Join(dir, filepath.Base(path))
		link, err := os.Readlink(path)
		if err != nil || strings.HasPrefix(path, "/proc/") {
			return path, nil // no link, or nothing there yet
		}
		if !filepath.IsAbs(link) {
			link = filepath.Join(dir, link)
		}
		path = link
	}
	return "", &fs.PathError{Op: "open", Path: path, Err: syscall.ELOOP}
}

// keepOwner gives a new file the owner of the one that it replaces. Only root needs that, and only root can: otherwise a command run
// with sudo would lock a user or a service out of its own file. In a directory such as /tmp, where anyone could have put the old file
// to receive the secret, the new one stays root's.
func keepOwner(f *os.File, replaced string) error {
	info, err := os.Lstat(replaced)
	if err != nil || os.Geteuid() != 0 || !info.Mode().IsRegular() {
		return nil
	}
	if dir, err := os.Stat(filepath.Dir(replaced)); err != nil || dir.Mode().Perm()&0o002 != 0 {
		return err
	}
	owner := info.Sys().(*syscall.Stat_t)
	return f.Chown(int(owner.Uid), int(owner.Gid))
}
