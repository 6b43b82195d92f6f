package unit

import (
	"strings"
	"unicode"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

const annotationForm = `(?::|->)(?:[\w.|]|\[(?:[^\[\]]|\[[^\[\]]*\])*\])+`

var (
	// pythonToken matches a string, a comment, a word, a line break with the next line's indentation, or any other character but a space.
	pythonToken = lazyregexp.New(`[a-z]{0,2}(?:"""(?s:.*?)"""|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*')|#.*|\w+|\n *|\S`)
	// signature matches a function's first line, and annotation each type in it, including one that has nested brackets.
	signature  = lazyregexp.New(`(?m)^ *def [^"'\n]*(?:""[^"'\n]*)*:$`)
	annotation = lazyregexp.New(annotationForm)
	// typedAssignment matches the start of a statement such as "names:list[str]=[]".
	typedAssignment = lazyregexp.New(`(?m)^( *[\w.]+)` + annotationForm + `=`)

	commentLine = lazyregexp.New(`(?m)^[ \t]*# [^$\n]*\n`)
)

// minifyPython returns a module without its comments, its docstrings, its type annotations and its optional spaces. Line numbers
// stay the same, so tracebacks match the source. It knows only the syntax that the unit uses, which TestMinifiedUnitIsItsSource checks.
func minifyPython(source string) string {
	var out strings.Builder
	previous := "\n"
	for _, token := range pythonToken.FindAllString(source, -1) {
		startsLine := previous[0] == '\n'
		switch {
		case token[0] == '#':
			continue
		case token[0] == '\n':
			token = "\n" + strings.Repeat(" ", strings.Count(token, "    "))
		case startsLine && strings.HasPrefix(token, `"""`):
			token = `""` + strings.Repeat("\n", strings.Count(token, "\n")) // it may be the whole body
		case isWordByte(previous[len(previous)-1]) && isWordByte(token[0]):
			out.WriteByte(' ')
		}
		out.WriteString(token)
		previous = token
	}

	code := typedAssignment.ReplaceAllString(out.String(), "$1=")
	return signature.ReplaceAllStringFunc(code, func(line string) string { return annotation.ReplaceAllString(line, "") })
}

func isWordByte(b byte) bool {
	return b == '_' || unicode.IsLetter(rune(b)) || unicode.IsDigit(rune(b))
}

// withoutCommentLines returns a shell script or a YAML file without the lines that begin with "# ", unless they have a placeholder.
func withoutCommentLines(text string) string { return commentLine.ReplaceAllString(text, "") }
