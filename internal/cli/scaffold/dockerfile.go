package scaffold

import (
	"cmp"
	"encoding/json"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/cli/scaffold/manifest"
	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

// stage is what a build stage of a Dockerfile declares. See https://docs.docker.com/reference/dockerfile/.
type stage struct {
	args, env map[string]string
	exposed   []uint16
	volumes   []string
	// entrypoint and command are those that the Dockerfile sets. Its base image may have others.
	entrypoint, command []string
	hasOwnCommand       bool
	healthcheck         string // the operands of HEALTHCHECK, or empty for none
	stopSignal          string
}

// instruction is one instruction of a Dockerfile.
type instruction struct {
	name     string
	operands []string // without quotes
	text     string   // the operands as they are written
}

// list returns the operands of the JSON form, or else those of the plain form.
func (in instruction) list(plain ...string) []string {
	var list []string
	if json.Unmarshal([]byte(in.text), &list) != nil {
		return plain
	}
	return list
}

var (
	escapeDirective = lazyregexp.New("(?i)^(?:#.*=.*\n)*#[ \t]*escape[ \t]*=[ \t]*`")
	commentOrBlank  = lazyregexp.New(`(?m)^[ \t]*(?:#.*)?\n`)
	heredoc         = lazyregexp.New(`(?:^|[^<])<<-?["']?([A-Za-z_][\w.-]*)`)
	word            = lazyregexp.New(`(?:"(?:[^"\\]|\\.)*"|'[^']*'|\S)+`)
	quotes          = strings.NewReplacer(`"`, "", "'", "")
)

// instructions returns the instructions of a Dockerfile, without comments and here-documents.
func instructions(text string) (all []instruction) {
	text = strings.NewReplacer("\ufeff", "", "\r\n", "\n").Replace(text) + "\n"
	escape := `\\`
	if escapeDirective.MatchString(text) {
		escape = "`"
	}
	text = commentOrBlank.ReplaceAllString(text, "")
	text = lazyregexp.New(escape+`[ \t]*\n`).ReplaceAllString(text, "")

	lines := strings.Split(text, "\n")
	for len(lines) > 0 {
		line := lines[0]
		lines = skipHeredocs(line, lines[1:])

		words := word.FindAllString(line, -1)
		for i := range words {
			words[i] = quotes.Replace(words[i])
		}
		if len(words) > 1 {
			_, rest, _ := strings.Cut(line, words[0])
			all = append(all, instruction{strings.ToUpper(words[0]), words[1:], strings.TrimSpace(rest)})
		}
	}
	return all
}

// skipHeredocs returns the lines after the here-documents that an instruction opens.
func skipHeredocs(instruction string, lines []string) []string {
	for _, m := range heredoc.FindAllStringSubmatch(instruction, -1) {
		end := slices.IndexFunc(lines, func(line string) bool { return strings.TrimSpace(line) == m[1] })
		lines = lines[end+1:]
	}
	return lines
}

// finalStage returns the stage that `docker build` produces for a target, which may be empty.
func finalStage(dockerfile, target string) *stage {
	global := newStage(nil)
	current, named := global, map[string]*stage{}
	for _, in := range instructions(dockerfile) {
		switch operands := in.operands; in.name {
		case "FROM": // FROM [--platform=PLATFORM] IMAGE [AS NAME]
			operands = append(slices.DeleteFunc(operands, func(w string) bool { return strings.HasPrefix(w, "--") }), "", "", "")
			current = newStage(named[strings.ToLower(global.expand(operands[0]))])
			named[strings.ToLower(operands[2])] = current
			delete(named, "")
		case "ARG":
			current.declare(operands, global)
		case "ENV":
			current.setEnv(operands)
		case "EXPOSE":
			current.expose(operands)
		case "HEALTHCHECK":
			current.setHealthcheck(in.text)
		case "STOPSIGNAL":
			current.stopSignal = current.expand(operands[0])
		case "VOLUME":
			for _, volume := range in.list(operands...) {
				current.volumes = append(current.volumes, current.expand(volume))
			}
		case "ENTRYPOINT":
			current.entrypoint = in.list("/bin/sh", "-c", in.text)
			if !current.hasOwnCommand {
				current.command = nil
			}
		case "CMD":
			current.command = in.list("/bin/sh", "-c", in.text)
			current.hasOwnCommand = true
		}
	}
	return cmp.Or(named[strings.ToLower(target)], current)
}

// newStage returns a stage that inherits from an earlier one, or from nothing if base is nil.
func newStage(base *stage) *stage {
	if base == nil {
		return &stage{args: map[string]string{}, env: map[string]string{}}
	}
	return &stage{
		args: maps.Clone(base.args), env: maps.Clone(base.env), exposed: slices.Clone(base.exposed),
		volumes: slices.Clone(base.volumes), entrypoint: base.entrypoint, command: base.command, healthcheck: base.healthcheck,
		stopSignal: base.stopSignal,
	}
}

// declare applies ARG. An argument without a default takes the one from before the first FROM.
func (s *stage) declare(operands []string, global *stage) {
	for _, operand := range operands {
		name, value, hasDefault := strings.Cut(operand, "=")
		if hasDefault {
			s.args[name] = s.expand(value)
		} else if value, isGlobal := global.args[name]; isGlobal {
			s.args[name] = value
		}
	}
}

// setEnv applies ENV NAME=VALUE..., or the older ENV NAME VALUE.
func (s *stage) setEnv(operands []string) {
	if !strings.Contains(operands[0], "=") {
		operands = []string{operands[0] + "=" + strings.Join(operands[1:], " ")}
	}
	values := map[string]string{} // one instruction does not see its own values
	for _, operand := range operands {
		name, value, _ := strings.Cut(operand, "=")
		values[name] = s.expand(value)
	}
	maps.Copy(s.env, values)
}

func (s *stage) setHealthcheck(text string) {
	s.healthcheck = text
	if strings.EqualFold(text, "NONE") {
		s.healthcheck = ""
	}
}

// expose applies EXPOSE. It leaves out UDP ports and ranges, which a pool cannot use.
func (s *stage) expose(operands []string) {
	for spec := range strings.FieldsSeq(s.expand(strings.Join(operands, " "))) {
		spec = spec[strings.LastIndex(spec, ":")+1:] // Docker ignores a host port
		if port := manifest.ParsePort(strings.TrimSuffix(strings.ToLower(spec), "/tcp")); port != 0 && !slices.Contains(s.exposed, port) {
			s.exposed = append(s.exposed, port)
		}
	}
}

// expand replaces $NAME, ${NAME} and ${NAME:-default}.
func (s *stage) expand(text string) string {
	return os.Expand(text, func(reference string) string {
		name, fallback, _ := strings.Cut(reference, "-")
		name = strings.TrimSuffix(name, ":")
		value, isSet := s.env[name]
		if !isSet {
			value = s.args[name]
		}
		return cmp.Or(value, fallback)
	})
}
