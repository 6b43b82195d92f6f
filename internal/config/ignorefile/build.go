package ignorefile

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/moby/patternmatcher"
	dockerignore "github.com/moby/patternmatcher/ignorefile"
)

// Build is an image build. Its paths are absolute, or relative to the working directory. An empty Dockerfile is the default one.
type Build struct{ Context, Dockerfile string }

var (
	dockerfileName = regexp.MustCompile(`^(Docker|Container)file($|[._-])|(^|\.)[Dd]ockerfile$`)
	// ignoreSuffixes are the names of a context's ignore files, and the extensions of a Dockerfile's own. Only Podman reads the second.
	ignoreSuffixes = []string{".dockerignore", ".containerignore"}
)

// missingBuildRules returns the rules that would keep a file out of the known builds, and of those in the folders above it.
func missingBuildRules(file string, known []Build) (rules []rule) {
	for _, build := range slices.Concat(known, buildsAbove(file)) {
		context := resolve(build.Context)
		name, isInside := below(context, file)
		if !isInside {
			continue
		}
		for _, ignoreFile := range build.ignoreFiles() {
			r := rule{ignoreFile, patternFor(context, file)}
			if !slices.Contains(rules, r) && !excludes(ignoreFile, name) {
				rules = append(rules, r)
			}
		}
	}
	return rules
}

// buildsAbove searches from a file's folder up to the top of its repository, or else to the working directory.
func buildsAbove(file string) (builds []Build) {
	top := cmp.Or(repositoryOf(file), resolve("."))
	for i, folder := range parents(file) {
		if _, isInside := below(top, folder); isInside || i == 0 {
			builds = append(builds, buildsIn(folder)...)
		}
	}
	return builds
}

// buildsIn returns the builds whose context a folder seems to be.
func buildsIn(folder string) (builds []Build) {
	dockerfiles := dockerfilesIn(folder)
	if len(dockerfiles) == 0 {
		dockerfiles = dockerfilesIn(filepath.Join(folder, "docker"))
	}
	for _, dockerfile := range dockerfiles {
		builds = append(builds, Build{folder, dockerfile})
	}
	if len(builds) == 0 && len(existingIgnoreFiles(folder+"/")) > 0 { // its Dockerfile is elsewhere
		return []Build{{Context: folder}}
	}
	return builds
}

func dockerfilesIn(folder string) (paths []string) {
	entries, _ := os.ReadDir(folder) // a folder that cannot be read cannot be built
	for _, entry := range entries {
		if name := entry.Name(); dockerfileName.MatchString(name) && !slices.Contains(ignoreSuffixes, filepath.Ext(name)) {
			paths = append(paths, filepath.Join(folder, name))
		}
	}
	return paths
}

// ignoreFiles returns the files that Docker or Podman would read. A Dockerfile's own replaces that of the context.
func (b Build) ignoreFiles() []string {
	context := resolve(b.Context)
	dockerfile := cmp.Or(b.Dockerfile, filepath.Join(context, "Dockerfile"))
	for _, prefix := range []string{filepath.Join(resolve(filepath.Dir(dockerfile)), filepath.Base(dockerfile)), context + "/"} {
		if files := existingIgnoreFiles(prefix); len(files) > 0 {
			return files
		}
	}
	return []string{filepath.Join(context, ".dockerignore")}
}

func existingIgnoreFiles(prefix string) (files []string) {
	for _, suffix := range ignoreSuffixes {
		if exists(prefix + suffix) {
			files = append(files, prefix+suffix)
		}
	}
	return files
}

// excludes reports whether an ignore file keeps a name out of the context. One that is missing or invalid excludes nothing.
func excludes(ignoreFile, name string) bool {
	text, _ := read(ignoreFile)
	patterns, _ := dockerignore.ReadAll(strings.NewReader(text))
	matches, _ := patternmatcher.MatchesOrParentMatches(name, patterns)
	return matches
}
