package provision

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// maxFilesSize limits what CopyFiles sends.
const maxFilesSize = 64 << 20

// unpackFiles creates the agent's group, so that tar can give the files to it.
const unpackFiles = `umask 022 && { getent group doproxy >/dev/null || groupadd --system doproxy; } && tar -x -m -C /`

// CopyFiles copies local files, and the files in local directories, to the same absolute paths on the machine. Only root and the agent can
// read the copies. Missing files are skipped.
func (r *Remote) CopyFiles(ctx context.Context, paths []string) error {
	var packed bytes.Buffer
	archive := tar.NewWriter(&packed)
	for _, path := range paths {
		files := []string{path}
		entries, _ := os.ReadDir(path) // a file has none
		for _, entry := range entries {
			files = append(files, filepath.Join(path, entry.Name()))
		}
		for _, file := range files {
			if err := packFile(archive, file, int64(maxFilesSize-packed.Len())); err != nil {
				return fmt.Errorf("copying %s: %w", file, err)
			}
		}
	}
	if packed.Len() == 0 {
		return nil
	}
	if err := archive.Close(); err != nil {
		return err
	}
	_, err := r.Run(ctx, unpackFiles, &packed, nil)
	return err
}

func packFile(archive *tar.Writer, path string, room int64) error {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil || !info.Mode().IsRegular():
		return err
	case info.Size() > room:
		return fmt.Errorf("the node's files exceed %d MiB", maxFilesSize>>20)
	}
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrPermission) { // the new node's own check reports it if it is needed
		return nil
	}
	if err == nil {
		err = archive.WriteHeader(&tar.Header{Name: strings.TrimPrefix(path, "/"), Size: int64(len(data)), Mode: 0o640, Gname: "doproxy"})
	}
	if err == nil {
		_, err = archive.Write(data)
	}
	return err
}
