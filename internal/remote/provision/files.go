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
	"slices"
	"strings"
)

// maxFilesSize limits what CopyFiles sends.
const maxFilesSize = 64 << 20

// unpackFiles creates the agent's group, so that tar can give the files to it.
const unpackFiles = `umask 022 && { getent group doproxy >/dev/null || groupadd --system doproxy; } && tar -x -m -C /`

// ListFiles returns the regular files at or below local paths, following symbolic links. It skips what is missing or inaccessible, which
// this node cannot use either, and fails if the rest is too large to copy.
func ListFiles(paths []string) ([]string, error) {
	var list fileList
	for _, path := range paths {
		if list.add(path, nil); list.size > maxFilesSize {
			return nil, fmt.Errorf("with %s, the node's files exceed %d MiB", path, maxFilesSize>>20)
		}
	}
	return list.files, nil
}

type fileList struct {
	files []string
	size  int64
}

// add adds a file or a tree. parents are the directories above it, to which a link may lead back.
func (l *fileList) add(path string, parents []fs.FileInfo) {
	switch info, err := os.Stat(path); {
	case err != nil || l.size > maxFilesSize:
	case info.Mode().IsRegular():
		l.files, l.size = append(l.files, path), l.size+info.Size()
	case info.IsDir() && !slices.ContainsFunc(parents, func(parent fs.FileInfo) bool { return os.SameFile(parent, info) }):
		entries, _ := os.ReadDir(path)
		for _, entry := range entries {
			l.add(filepath.Join(path, entry.Name()), append(slices.Clip(parents), info))
		}
	}
}

// CopyFiles copies files from ListFiles to the same absolute paths on the machine. Only root and the agent can read the copies.
func (r *Remote) CopyFiles(ctx context.Context, files []string) error {
	var packed bytes.Buffer
	archive := tar.NewWriter(&packed)
	for _, file := range files {
		if err := packFile(archive, file); err != nil {
			return fmt.Errorf("copying %s: %w", file, err)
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

func packFile(archive *tar.Writer, path string) error {
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrPermission) { // the files that a node needs have been checked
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

// ReadFile returns the content of a file on the machine, which is empty if the file does not exist. Unlike an error of Run, its error
// never quotes the output, which may be a secret.
func (r *Remote) ReadFile(ctx context.Context, path string) ([]byte, error) {
	quoted := "'" + strings.ReplaceAll(path, "'", `'\''`) + "'"
	out, err := r.Run(ctx, "[ ! -e "+quoted+" ] || cat "+quoted, nil, nil)
	if failure, ok := errors.AsType[*RemoteError](err); ok {
		err = fmt.Errorf("%s: reading %s: %w", r.Name, path, failure.cause)
	}
	return []byte(out), err
}
