// Package ignorefile keeps files with secrets out of git and out of image builds.
package ignorefile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// rule is a line that an ignore file lacks.
type rule struct{ file, pattern string }

var patternCharacter = regexp.MustCompile(`[\\*?\[]`)

// patternFor returns the pattern that matches only one file below a folder, for both git and Docker.
func patternFor(folder, file string) string {
	name, _ := below(folder, file)
	return "/" + patternCharacter.ReplaceAllString(name, `\$0`)
}

// Warnings says what would take a file, and how to prevent that. The file need not exist.
func Warnings(file string) (warnings []string) {
	file = resolve(file)
	if status := gitStatusOf(file); status == tracked || status == untracked {
		r := gitRule(file)
		text := fmt.Sprintf("git does not ignore %s, so it can be committed: add %s to %s", shown(file), r.pattern, shown(r.file))
		if status == tracked {
			text = fmt.Sprintf("git tracks %s: remove it with `git rm --cached`, add %s to %s, and change any secret that was pushed",
				shown(file), r.pattern, shown(r.file))
		}
		warnings = append(warnings, text)
	}
	for _, r := range missingBuildRules(file, nil) {
		warnings = append(warnings, fmt.Sprintf("a build can copy %s into the image: add %s to %s", shown(file), r.pattern, shown(r.file)))
	}
	return warnings
}

// Add lists a file in the ignore files that do not cover it, and returns their names, even with an error. known has builds that the
// folders around the file may not reveal.
func Add(file string, known ...Build) (changed []string, err error) {
	file = resolve(file)
	rules := missingBuildRules(file, known)
	if !isInGitignore(file) {
		rules = slices.Insert(rules, 0, gitRule(file))
	}

	for _, r := range rules {
		if failure := r.write(); failure != nil {
			err = errors.Join(err, fmt.Errorf("cannot add %s to %s: %w", shown(file), shown(r.file), failure))
			continue
		}
		changed = append(changed, shown(r.file))
	}
	return changed, err
}

// write appends the rule to its file. It follows no link out of that file's folder.
func (r rule) write() error {
	text, err := read(r.file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	line := r.pattern + "\n"
	if text != "" && !strings.HasSuffix(text, "\n") {
		line = "\n" + line
	}

	folder, err := os.OpenRoot(filepath.Dir(r.file))
	if err != nil {
		return err
	}
	defer folder.Close()
	f, err := folder.OpenFile(filepath.Base(r.file), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteString(line)
	return errors.Join(err, f.Close())
}

// read returns the text of an ignore file.
func read(file string) (string, error) {
	info, err := os.Stat(file)
	if err != nil {
		return "", err
	}
	if !info.Mode().IsRegular() || info.Size() > 1<<20 {
		return "", errors.New("it is not a regular file of at most 1 MiB")
	}
	data, err := os.ReadFile(file)
	return string(data), err
}

// resolve returns an absolute path without links. Git and builds take a link itself, and not what it points to.
func resolve(path string) string {
	if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	if target, err := filepath.EvalSymlinks(path); err == nil {
		return target
	}
	if folder, err := filepath.EvalSymlinks(filepath.Dir(path)); err == nil {
		return filepath.Join(folder, filepath.Base(path))
	}
	return path
}

// below returns a path relative to a folder, and whether it is inside that folder.
func below(folder, path string) (name string, isInside bool) {
	name, err := filepath.Rel(folder, path)
	return name, err == nil && filepath.IsLocal(name)
}

// shown returns a path for a message.
func shown(path string) string {
	if name, isInside := below(resolve("."), path); isInside {
		return name
	}
	return path
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
