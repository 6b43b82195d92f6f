package output

import (
	"regexp"
	"strings"

	"github.com/jedib0t/go-pretty/v6/text"
)

// phrase matches a word, or a command in backticks with the punctuation around it.
var phrase = regexp.MustCompile("(?:`[^`]*`|\\S)+")

// Wrap wraps text at width and indents continuation lines. It never breaks a word, and breaks a command in backticks only if that is
// longer than a line, so that both can be copied.
func Wrap(words string, width int, indent string) string {
	room := width - len(indent)
	if room <= 20 || widest(words) <= room {
		return words
	}

	var lines []string
	for _, piece := range unbreakable(words, room) {
		if last := len(lines) - 1; last >= 0 && widest(lines[last]+" "+piece) <= room {
			lines[last] += " " + piece
		} else {
			lines = append(lines, piece)
		}
	}
	return strings.Join(lines, "\n"+indent)
}

// unbreakable splits text at the places where a line may end.
func unbreakable(words string, room int) (pieces []string) {
	for _, p := range phrase.FindAllString(words, -1) {
		if text.StringWidthWithoutEscSequences(p) <= room {
			pieces = append(pieces, p)
		} else {
			pieces = append(pieces, strings.Fields(p)...)
		}
	}
	return pieces
}

// Wrap wraps one line to the terminal's width, with a hanging indent. It leaves a line for a pipe unchanged.
func (st Style) Wrap(line string) string {
	if widest(line) <= st.Width {
		return line
	}
	words := strings.TrimLeft(line, " ")
	indent := line[:len(line)-len(words)]
	return indent + Wrap(words, st.Width, indent+"  ")
}

// WarningLines formats the warnings about a result as piped output has them.
func WarningLines(warnings []string) string {
	var b strings.Builder
	for _, warning := range warnings {
		b.WriteString("▲ WARNING: " + Sanitize(warning) + "\n")
	}
	return b.String()
}
