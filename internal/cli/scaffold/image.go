package scaffold

import (
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/cli/scaffold/manifest"
	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

// image is what the Dockerfile says about the application's image.
type image struct {
	stage
	file string // empty without a Dockerfile
	code fs.FS  // the build context
}

// readImage reads the Dockerfile of a build. It returns an empty image if there is none, and with an error.
func readImage(folder, code fs.FS, build manifest.Build) (*image, error) {
	names := []string{path.Clean(build.Dockerfile)}
	if build.Dockerfile == "" {
		names = []string{"Dockerfile", "Containerfile", "dockerfile"}
		folder = code
	}
	for _, name := range names {
		data, err := fs.ReadFile(folder, name)
		if err == nil {
			return &image{*finalStage(string(data), build.Target), name, code}, nil
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return &image{code: code}, err
		}
	}
	return &image{code: code}, nil
}

// entrypointKind says what an entrypoint does with its arguments.
type entrypointKind int

const (
	wrapper       entrypointKind = iota // runs them as a command
	likelyWrapper                       // is named like a wrapper, but no shell script confirms it
	program                             // takes them as its own, or ignores them
)

var (
	wrapperWord = lazyregexp.New(`^(tini(-static)?|dumb-init|catatonit|init|env|launcher|docker-php-entrypoint|exec|--|-[gs])$`)
	runner      = lazyregexp.New(`^(uv|poetry|pipenv) run$`)
	// runsArguments matches exec "$@" and its variants, in a script without quotes.
	runsArguments = lazyregexp.New(`(?m)(^|[;&]|\bexec|\bthen|\belse| --|\b(gosu|su-exec) \S+|entrypoint\S*)[ \t]*\$\{?[@*]`)
)

func (im *image) kindOf(entrypoint []string) entrypointKind {
	if len(entrypoint) == 0 {
		return wrapper
	}
	last := entrypoint[len(entrypoint)-1]
	script := im.readScript(last)
	isOpaque := script == "" || slices.Contains([]string{".js", ".py", ".rb"}, path.Ext(last))
	switch {
	case slices.Contains(entrypoint, "-c"):
		return program
	case wrapperWord.MatchString(path.Base(last)), runner.MatchString(strings.Join(entrypoint, " ")):
		return wrapper
	case runsArguments.MatchString(script):
		return wrapper
	case isOpaque && strings.Contains(last, "entrypoint"):
		return likelyWrapper
	}
	return program
}

// readScript returns the source of a file in the image, which it finds by the end of its path, or "".
func (im *image) readScript(name string) string {
	for rest := path.Clean(name); rest != ""; _, rest, _ = strings.Cut(rest, "/") {
		if script := readCode(im.code, rest); script != "" {
			return script
		}
	}
	return readCode(im.code, "*/"+path.Base(name))
}

// entrypointOf returns the words that precede a command where it comes from.
func (im *image) entrypointOf(c manifest.Command) []string {
	if c.Entrypoint != nil || (c.IsWhole && !c.IsEmpty()) {
		return c.Entrypoint
	}
	return im.entrypoint
}

// argumentsFor returns the arguments with which an entrypoint runs a command. ok is false if there are none.
func (im *image) argumentsFor(entrypoint []string, c manifest.Command) (args []string, ok bool) {
	if c.IsEmpty() {
		return nil, true
	}
	own := im.entrypointOf(c)
	isWrapper := im.kindOf(entrypoint) != program
	if slices.Equal(own, entrypoint) && (isWrapper || c.Script == "") {
		return c.After(nil), true
	}

	whole := c.After(own)
	if len(whole) > len(entrypoint) && slices.Equal(whole[:len(entrypoint)], entrypoint) {
		return whole[len(entrypoint):], true
	}
	return whole, isWrapper
}

// commandLine returns all that the image runs for a command, as a text to search in.
func (im *image) commandLine(c manifest.Command) string {
	if c.IsEmpty() {
		return im.defaultCommand().Line()
	}
	return strings.Join(c.After(im.entrypointOf(c)), " ")
}

// defaultCommand returns all that the image runs if it gets no command.
func (im *image) defaultCommand() manifest.Command {
	c := manifest.Command{Entrypoint: im.entrypoint, Args: im.command}
	if isShellForm := len(im.entrypoint) == 3 && im.entrypoint[1] == "-c"; isShellForm {
		c.Args = nil
	}
	return c
}
