package config

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

// Error is one thing that is wrong with a file. Its text names the file, the
// line, the key, the value and the fix; never a token.
type Error struct {
	File    string
	Line    int    // 0: not of one line
	Key     string // such as pools[0].max; empty: of the whole file
	Message string
}

func (e *Error) Error() string {
	s := e.File
	if e.Line > 0 {
		s += ":" + strconv.Itoa(e.Line)
	}
	if e.Key != "" {
		s += ": " + e.Key
	}
	return s + ": " + e.Message
}

// problems collects what is wrong with one file, so that all of it is reported at
// once, and knows in which line each key stands.
type problems struct {
	file  string
	data  []byte // of the file
	lines map[string]int
	// written are texts as they stand in the file, of keys whose value is kept in another form.
	written map[string]string
	errors  []*Error
	// begin is the number of errors before those of this document.
	begin int
	// meant are the paths that the misspelled and misplaced keys of this document stand for.
	meant []string

	warnings []string
}

func newProblems(file string) *problems {
	return &problems{file: file, lines: make(map[string]int), written: make(map[string]string)}
}

// note remembers how a value is written, for errors.
func (p *problems) note(key, written, kept string) {
	if written != kept {
		p.written[key] = written
	}
}

// has says that the key is in the file, whatever its value.
func (p *problems) has(key string) bool {
	_, ok := p.lines[key]
	return ok
}

// line is that of the key, or of the nearest key around it.
func (p *problems) line(key string) int {
	for key != "" {
		if n, ok := p.lines[key]; ok {
			return n
		}
		cut := strings.LastIndexAny(key, ".[")
		if cut < 0 {
			break
		}
		key = key[:cut]
	}
	return p.lines[""]
}

// addf reports what is wrong with a value, unless it or what it is in was of
// the wrong type, or is only missing because its key is misspelled or misplaced.
func (p *problems) addf(key, format string, args ...any) {
	if p.isFull() || p.mayBeMisplaced(key) {
		return
	}
	for _, e := range p.errors[p.begin:] {
		if e.Key != "" && isWithin(key, e.Key) {
			return
		}
	}
	p.addAt(p.line(key), key, fmt.Sprintf(format, args...))
}

// isRepeated says that a key is there already, which it reports. seen has the lines of the keys before it.
func (p *problems) isRepeated(seen map[string]int, name, key string, line int) bool {
	first, twice := seen[name]
	if twice {
		p.addAt(line, key, fmt.Sprintf("is a duplicate of line %d: remove one", first))
		return true
	}
	seen[name] = line
	return false
}

// isTaken says that another pool has a pool's name, which it reports. names has the lines of those before it.
func (p *problems) isTaken(names map[string]int, name, key string) bool {
	first, twice := names[name]
	if twice {
		p.addf(key, "%s is already the name of the pool on line %d: rename one", show(name), first)
		return true
	}
	names[name] = p.line(key)
	return false
}

// maxErrors is how many errors of a file are reported. Parsing stops at the next.
const maxErrors = 50

// isFull reports whether the file has more errors than are reported.
func (p *problems) isFull() bool { return len(p.errors) > maxErrors }

func (p *problems) addAt(line int, key, message string) {
	if p.isFull() {
		return
	}
	p.errors = append(p.errors, &Error{File: p.file, Line: line, Key: key, Message: message})
}

func (p *problems) warnAt(line int, key, message string) {
	e := Error{File: p.file, Line: line, Key: key, Message: message}
	p.warnings = append(p.warnings, e.Error())
}

// err joins all errors in the order of lines; nil if there is none. Another tool's file is one error.
func (p *problems) err() error {
	if len(p.errors) == 0 {
		return nil
	}
	if format := DetectForeignFormat(p.data); format != "" {
		return &Error{File: p.file, Message: "is " + string(format) + ", not a pool file: convert it with `doproxy init --from FILE`"}
	}

	slices.SortStableFunc(p.errors, func(a, b *Error) int { return a.Line - b.Line })
	errs := make([]error, len(p.errors))
	for i, e := range p.errors {
		errs[i] = e
	}
	if p.isFull() {
		errs[maxErrors] = &Error{File: p.file, Message: fmt.Sprintf("has more than %d errors: correct these to see the rest", maxErrors)}
	}
	return errors.Join(errs...)
}

// tokenLike finds DigitalOcean's tokens, wherever one was written by mistake.
var tokenLike = lazyregexp.New(`(?i)do[a-z]_v1_|[0-9a-f]{24}`)

const (
	hidden   = "(hidden)"
	maxShown = 60 // bytes of a value that an error repeats
)

// show quotes a value for an error.
func show(value string) string {
	if tokenLike.MatchString(value) {
		return hidden
	}
	if len(value) > maxShown {
		cut := maxShown
		for cut > 0 && !utf8.RuneStart(value[cut]) {
			cut--
		}
		return strconv.Quote(value[:cut]) + "..."
	}
	return strconv.Quote(value)
}

var plainKey = lazyregexp.New(`^[A-Za-z0-9_-]{1,60}$`)

// showKey is a key as it stands in the file, quoted only if it has to be.
func showKey(key string) string {
	if plainKey.MatchString(key) && !tokenLike.MatchString(key) {
		return key
	}
	return show(key)
}

// join appends a key to the path of the mapping that it is in.
func join(path, key string) string {
	if path == "" {
		return key
	}
	return path + "." + key
}

func index(path string, i int) string { return path + "[" + strconv.Itoa(i) + "]" }
