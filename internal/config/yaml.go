package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

const (
	// MaxFile is the most bytes that a backup may have. Most of a large one is user data and certificates, which parse cheaply.
	MaxFile = 128 << 20
	// maxPoolFile is the limit of any other file. The parser needs up to 300 times a file's size.
	maxPoolFile = 2 << 20
)

// sizeError returns why a file is too large, or "".
func sizeError(data []byte) string {
	switch {
	case len(data) <= maxPoolFile:
		return ""
	case !hasBackupHead(data):
		return fmt.Sprintf("is too large: the limit is %d MiB. Split the file, or move user data to a user_data_file", maxPoolFile>>20)
	case len(data) > MaxFile:
		return fmt.Sprintf("is too large: the limit is %d MiB for a backup", MaxFile>>20)
	}
	return ""
}

// documents splits a file into its YAML documents and leaves out the empty ones.
// It reads the file to its end, and adds what is wrong with the syntax to p.
func documents(p *problems, data []byte) (docs []*yaml.Node) {
	defer func() {
		if recover() != nil { // the parser is not ours, and the file is not the parser's
			docs = nil
			p.addAt(0, "", "is not valid YAML: check quotes, brackets and indentation")
		}
	}()
	if why := sizeError(data); why != "" {
		p.addAt(0, "", why)
		return nil
	}
	p.data = data
	if line, why := notText(data); why != "" {
		p.addAt(line, "", why)
		return nil
	}
	data, restore := hideBreaks(withoutVersion(data))
	loader, err := yaml.NewLoader(bytes.NewReader(data), yaml.WithUniqueKeys(false))
	merges := merger{budget: maxNodes + len(data)}
	for err == nil {
		var doc yaml.Node
		if err = loader.Load(&doc); err != nil || len(doc.Content) == 0 {
			continue
		}
		restore(&doc)
		if !merges.flatten(&doc) {
			p.addAt(doc.Line, "", "is too large after its merges (<<): shorten it")
			return nil
		}
		if body := doc.Content[0]; !isNull(body) {
			docs = append(docs, body)
		}
	}
	if errors.Is(err, io.EOF) {
		return docs
	}
	line, message := syntaxError(err, data)
	if at, why := typingError(p.data, line); at > 0 {
		line, message = at, why
	}
	p.addAt(line, "", "is not valid YAML: "+message)
	return nil
}

// notText finds the first character that YAML 1.2 (5.1) does not allow.
func notText(data []byte) (line int, why string) {
	if bytes.HasPrefix(data, []byte("\xff\xfe")) || bytes.HasPrefix(data, []byte("\xfe\xff")) {
		return 1, "is UTF-16: save it as UTF-8"
	}
	for i := 0; i < len(data); {
		r, size := rune(data[i]), 1
		if r >= utf8.RuneSelf {
			r, size = utf8.DecodeRune(data[i:])
		}
		switch {
		case r == utf8.RuneError && size == 1:
			why = fmt.Sprintf("contains the byte 0x%02x, which is not valid UTF-8: save the file as UTF-8, and move binary user data to a "+
				"separate file (user_data_file)", data[i])
		case r < ' ' && r != '\t' && r != '\n' && r != '\r' || r == 0x7f:
			why = fmt.Sprintf(`contains the control character 0x%02x: remove it, or write it as "\x%02[1]x" in double quotes`, r)
		}
		if why != "" {
			return 1 + bytes.Count(data[:i], []byte("\n")), why
		}
		i += size
	}
	return 0, ""
}

var versionPattern = lazyregexp.New(`^(\x{feff}?(?:[ \t]*(?:#[^\r\n]*)?[\r\n])*)%(YAML 1\.[0-9]+[ \t]*(?:#[^\r\n]*)?[\r\n])`)

// withoutVersion makes a comment of the directive %YAML 1.x at the head of a
// file: the library refuses all but 1.1, and reads what there is in 1.2 too.
func withoutVersion(data []byte) []byte {
	return versionPattern.ReplaceAll(data, []byte("$1#$2"))
}

// hideBreaks replaces characters that ended a line in YAML 1.1, and do not in
// YAML 1.2 (5.4), by ones that no text has. restore brings them back.
func hideBreaks(data []byte) (hidden []byte, restore func(*yaml.Node)) {
	breaks := []string{"\u0085", "\ufdd0", "\u2028", "\ufdd1", "\u2029", "\ufdd2"}
	if !bytes.Contains(data, []byte(breaks[0])) && !bytes.Contains(data, []byte(breaks[2])) && !bytes.Contains(data, []byte(breaks[4])) {
		return data, func(*yaml.Node) {}
	}
	text := strings.NewReplacer(breaks...).Replace(string(data))
	for i := 0; i < len(breaks); i += 2 {
		breaks[i], breaks[i+1] = breaks[i+1], breaks[i]
	}
	back := strings.NewReplacer(breaks...)
	restore = func(n *yaml.Node) {
		n.Value = back.Replace(n.Value)
		for _, child := range n.Content {
			restore(child)
		}
	}
	return []byte(text), restore
}

var unknownAnchor = lazyregexp.New(`^unknown anchor '(.*)' referenced$`)

// syntaxFixes say in the operator's words what the library found.
var syntaxFixes = map[string]string{
	"mapping values are not allowed in this context": `unexpected ": ": check the indentation, or put the value in quotes`,
	"did not find expected key":                      "expected a key: check the indentation, and the quotes around the previous value",
	"did not find expected '-' indicator":            `expected a list entry: begin it with "- ", or check the indentation`,
	"did not find expected ',' or ']'":               "unclosed list: end it with ], and separate entries with commas",
	"did not find expected ',' or '}'":               "unclosed mapping: end it with }, and separate entries with commas",
	"found unknown escape character":                 `unknown escape sequence: write \\ for a backslash, or use single quotes`,
	"found undefined tag handle":                     "a value that begins with ! is a tag: put it in quotes",
}

// syntaxError is the line of an error of the library, and what to do. It never
// repeats a value: that may be the token.
func syntaxError(err error, data []byte) (line int, message string) {
	e, ok := errors.AsType[*yaml.LoadError](err)
	if !ok {
		return 0, "check quotes, brackets and indentation"
	}
	line = e.Mark.Line
	if anchor := unknownAnchor.FindStringSubmatch(e.Message); anchor != nil {
		return line, fmt.Sprintf("the alias *%s is undefined: define the anchor &%[1]s first, or put the value in quotes", showKey(anchor[1]))
	}
	if fix, ok := syntaxFixes[e.Message]; ok {
		return line, fix
	}
	switch {
	case e.Message == "found unexpected end of stream" && strings.Contains(e.ContextMsg, "quoted"):
		return e.ContextMark.Line, "unterminated string: close the quote"
	case e.Message == "found character that cannot start any token":
		// Mark counts characters.
		text := []rune(withoutBOM(data))
		if i := e.Mark.Index; i < len(text) && text[i] == '\t' {
			return line, "this line is indented with a tab: use spaces"
		} else if i < len(text) {
			return line, fmt.Sprintf("an unquoted value cannot start with %c: put it in quotes", text[i])
		}
	case tokenLike.MatchString(e.Message):
		return line, "check quotes, brackets and indentation"
	}
	return line, e.Message
}

// isNull says that a node is there and has no value.
func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

// keyOf is the text of a mapping's key; ok is false if it is none.
func keyOf(n *yaml.Node) (key string, ok bool) {
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	return n.Value, n.Kind == yaml.ScalarNode
}

func isMerge(key *yaml.Node) bool { return key.Kind == yaml.ScalarNode && key.ShortTag() == "!!merge" }

// pairs calls each with every key and value of a mapping, in order.
func pairs(n *yaml.Node, each func(key, value *yaml.Node)) {
	for i := 0; i+1 < len(n.Content); i += 2 {
		each(n.Content[i], n.Content[i+1])
	}
}
