package scaffold

import (
	"errors"
	"io/fs"
	"os"
)

// Folder returns an application's folder. It rejects the files that would exhaust memory or never end.
func Folder(path string) fs.FS { return boundedFolder{os.DirFS(path)} }

type boundedFolder struct{ files fs.FS }

func (f boundedFolder) Open(name string) (fs.File, error) {
	info, err := fs.Stat(f.files, name)
	switch {
	case err != nil, info.IsDir():
	case !info.Mode().IsRegular():
		return nil, &fs.PathError{Op: "open", Path: name, Err: errors.New("it is not a regular file")}
	case info.Size() > 1<<20:
		return nil, &fs.PathError{Op: "open", Path: name, Err: errors.New("it is larger than 1 MiB")}
	}
	return f.files.Open(name)
}
