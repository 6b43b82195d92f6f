package applycmd

import (
	"os"
	"path/filepath"

	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/scaffold"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/config/ignorefile"
)

// ignoreSecretFiles keeps the files that a pool file names for secrets out of git and the image, even those in comments. It returns
// the added names by ignore file. An application without secrets gets no ignore file that nothing would read.
func ignoreSecretFiles(s *session.Session, app *scaffold.App, poolFile string) map[string][]string {
	var builds []ignorefile.Build
	needsSecrets := len(app.Source.Secrets) > 0 || app.Framework.Secret != ""
	if build := app.Source.Build; needsSecrets || build.Dockerfile != "" {
		builds = []ignorefile.Build{{Context: build.Context, Dockerfile: build.Dockerfile}}
	}

	added := map[string][]string{}
	for _, name := range []string{scaffold.SecretsFile, scaffold.PasswordFile} {
		file := filepath.Join(filepath.Dir(poolFile), name)
		if len(builds) == 0 && len(ignorefile.Warnings(file)) == 0 {
			continue
		}
		changed, err := ignorefile.Add(file, builds...)
		if err != nil {
			s.Warnf("%s; add it before you commit or build", output.Sanitize(err.Error()))
		}
		for _, ignoreFile := range changed {
			added[ignoreFile] = append(added[ignoreFile], name)
		}
		warnIfStillExposed(s, file)
	}
	return added
}

// warnIfStillExposed warns of an existing file that ignore files do not protect, such as one that git already tracks.
func warnIfStillExposed(s *session.Session, file string) {
	if _, err := os.Stat(file); err != nil {
		return
	}
	for _, warning := range ignorefile.Warnings(file) {
		s.Warnf("%s", output.Sanitize(warning))
	}
}
