package scaffold

import (
	"io/fs"
	"path"
	"slices"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

var pythonSocketIO = lazyregexp.New(`(?i)\b(flask|python)[-_]socketio\b`)

// usesSocketIO reports whether an application, or a package in its workspace, depends on a socket.io server.
func usesSocketIO(code fs.FS) bool {
	if pythonSocketIO.MatchString(readCode(code, "requirements.txt") + readCode(code, "pyproject.toml")) {
		return true
	}
	return slices.ContainsFunc(nodePackages(code), func(folder fs.FS) bool {
		return dependsOn(folder, "socket.io") || dependsOn(folder, "@nestjs/platform-socket.io")
	})
}

// nodePackages returns the folders with a package.json, in the places that workspaces usually have.
func nodePackages(code fs.FS) (folders []fs.FS) {
	for _, pattern := range []string{"package.json", "*/package.json", "apps/*/package.json", "packages/*/package.json"} {
		files, _ := fs.Glob(code, pattern) // only a pattern can be an error
		for _, file := range files {
			if folder, err := fs.Sub(code, path.Dir(file)); err == nil {
				folders = append(folders, folder)
			}
		}
	}
	return folders
}
