package ignorefile

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const gitTimeout = 30 * time.Second

type gitStatus int

const (
	unknown gitStatus = iota // there is no repository, or git fails or is not installed
	ignored
	untracked
	tracked
)

func gitStatusOf(file string) gitStatus {
	switch code := runGit(file, "check-ignore", "--quiet"); {
	case code == 0:
		return ignored
	case code != 1:
		return unknown
	case runGit(file, "--literal-pathspecs", "ls-files", "--error-unmatch") == 0:
		return tracked
	}
	return untracked
}

// isInGitignore reports whether the repository's patterns cover a file. The user's global ones do not protect a colleague's copy.
func isInGitignore(file string) bool {
	if code := runGit(file, "-c", "core.excludesFile="+os.DevNull, "check-ignore", "--quiet", "--no-index"); code == 0 || code == 1 {
		return code == 0
	}
	r := gitRule(file)
	text, _ := read(r.file) // a file that cannot be read covers nothing
	return slices.Contains(strings.Split(text, "\n"), r.pattern)
}

// gitRule is in the .gitignore beside the file, which overrides those above it.
func gitRule(file string) rule {
	folder := filepath.Dir(file)
	return rule{filepath.Join(folder, ".gitignore"), patternFor(folder, file)}
}

// runGit returns the exit code of a git command about a file, or -1 if there is none.
func runGit(file string, args ...string) int {
	if repositoryOf(file) == "" {
		return -1
	}
	ctx, cancel := context.WithTimeout(context.Background(), gitTimeout)
	defer cancel()

	// A repository's fsmonitor is a program that git would run.
	cmd := exec.CommandContext(ctx, "git", slices.Concat([]string{"-c", "core.fsmonitor="}, args, []string{"--", file})...)
	cmd.Dir = filepath.Dir(file)
	_ = cmd.Run() // the exit code is the result
	return cmd.ProcessState.ExitCode()
}

// repositoryOf returns the top of the working tree that has a file, or "".
func repositoryOf(file string) string {
	for _, folder := range parents(file) {
		if exists(filepath.Join(folder, ".git")) {
			return folder
		}
	}
	return ""
}

// parents returns the folders above a path, the nearest first.
func parents(path string) (folders []string) {
	for path != filepath.Dir(path) {
		path = filepath.Dir(path)
		folders = append(folders, path)
	}
	return folders
}
