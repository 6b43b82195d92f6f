package config

import (
	"bytes"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lists"
)

// skeleton is a configuration file without doproxy's own servers: what doproxy
// changes by reloads alone.
type skeleton struct {
	text []byte
	// options that doproxy's servers have, by backend: each different row of words
	// once, sorted.
	options map[string][]string
	// backups says of each of doproxy's servers, by backend/server, whether it is a backup.
	backups map[string]bool
}

// skeletonOf takes doproxy's servers out of a file. All other lines stay, those
// of other servers and comments included.
func skeletonOf(file []byte) skeleton {
	_, file = cutConnectionLimit(file)
	file = withoutMapNames(file) // another map is loaded at run time
	s := skeleton{text: make([]byte, 0, 8192), options: map[string][]string{}, backups: map[string]bool{}}
	section := ""
	words := make([][]byte, 0, 3)
	for line := range bytes.Lines(file) {
		if bytes.Contains(line, []byte(checkSpreadMark)) {
			line = []byte(checkSpreadMark + "\n")
		}
		words = appendFirstWords(words[:0], line)
		if len(words) > 1 && slices.Contains(SectionKinds, string(words[0])) {
			section = ""
			if kind := string(words[0]); kind == "backend" || kind == "listen" {
				section = string(words[1])
			}
		}
		if section == "" || len(words) < 3 || string(words[0]) != "server" || !IsOwnServer(words[1]) {
			s.text = append(s.text, line...)
			continue
		}
		own := serverLine{args: splitWords(string(line))[3:]}
		options := own.options()
		others := slices.DeleteFunc(slices.Clone(options), func(word string) bool { return word == "backup" })
		s.backups[section+"/"+string(words[1])] = len(others) < len(options)
		s.options[section] = append(s.options[section], strings.Join(others, " "))
	}
	for name, rows := range s.options {
		s.options[name] = lists.Set(rows)
	}
	return s
}

// appendFirstWords appends the words of a line until the slice is full.
func appendFirstWords(words [][]byte, line []byte) [][]byte {
	for word := range bytes.FieldsSeq(line) {
		if len(words) == cap(words) {
			break
		}
		words = append(words, word)
	}
	return words
}

// withoutMapNames removes each mapName from a file. It matches only the ends of names, because a search of the whole file takes longer than
// rendering it.
func withoutMapNames(file []byte) []byte {
	const longest = len(".settings-0123456789abcdef.map")
	rest := make([]byte, 0, len(file))
	for part := range bytes.SplitAfterSeq(file, []byte(".map")) {
		tail := max(0, len(part)-longest)
		if found := mapName.FindIndex(part[tail:]); found != nil {
			part = part[:tail+found[0]]
		}
		rest = append(rest, part...)
	}
	return rest
}

// EqualExceptMaps reports whether two files differ only in the contents of their maps, as after most changes of routes.
func EqualExceptMaps(a, b []byte) bool {
	return len(a) == len(b) && bytes.Equal(withoutMapNames(a), withoutMapNames(b))
}

// HasSameSkeleton reports whether two files differ in nothing that a reload alone would
// change. Options of servers that only one of them has are no difference.
func HasSameSkeleton(a, b []byte) bool {
	x, y := skeletonOf(a), skeletonOf(b)
	if !bytes.Equal(x.text, y.text) {
		return false
	}
	for name, options := range x.options {
		if others := y.options[name]; len(others) > 0 && !slices.Equal(options, others) {
			return false
		}
	}
	for name, isBackup := range x.backups {
		if other, isInBoth := y.backups[name]; isInBoth && other != isBackup {
			return false
		}
	}
	return true
}
