package config

import (
	"bytes"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

// tightColon is a key whose value follows without a space, which YAML takes for one word.
var tightColon = lazyregexp.New(`^\s*(?:- +)?([A-Za-z_][A-Za-z0-9_]*):([^\s:/][^\s:]*)\s*$`)

// typingError finds what a person or a word processor has typed wrong in the line of an error or in one of the three before: YAML often
// notices only later that something was missing. line is zero if there is nothing.
func typingError(data []byte, around int) (line int, why string) {
	lines := bytes.Split(data, []byte("\n"))
	for line = min(around, len(lines)); line > max(0, around-4); line-- {
		if why := typingErrorIn(withoutBOM(lines[line-1])); why != "" {
			return line, why
		}
	}
	return 0, ""
}

func typingErrorIn(text string) string {
	text, _, _ = strings.Cut(text, " #")
	for _, r := range text {
		switch {
		case r == '\t' || r == '\r' || r == ' ':
		case unicode.IsSpace(r) || r == '\u200b' || r == '\ufeff':
			return fmt.Sprintf("contains the character U+%04X, which only looks like a space: replace it with a space", r)
		case strings.ContainsRune(curlyQuotes, r):
			return curlyQuoteError(r)
		}
	}
	first, _, _ := strings.Cut(strings.TrimSpace(text), " ")
	if first == "–" || first == "—" || first == "•" || first == "−" {
		return fmt.Sprintf("starts with the typographic character %s: use a plain hyphen (-)", first)
	}
	if m := tightColon.FindStringSubmatch(text); m != nil && !tokenLike.MatchString(text) {
		return fmt.Sprintf("has no space after the colon: write %s: %s", showKey(m[1]), m[2])
	}
	return ""
}

// curlyQuotes are what a word processor makes of quotes. YAML takes them for a part of the text.
const curlyQuotes = "“”„‘’"

func curlyQuoteError(quote rune) string {
	return fmt.Sprintf(`contains the typographic quote %c: use " or '`, quote)
}

// isInCurlyQuotes says whether a text stands in quotes of a word processor.
func isInCurlyQuotes(text string) bool {
	first, _ := utf8.DecodeRuneInString(text)
	last, _ := utf8.DecodeLastRuneInString(text)
	return strings.ContainsRune(curlyQuotes, first) && strings.ContainsRune(curlyQuotes, last)
}

// addShape reports a value that is no mapping or no list where one is needed, or what was typed wrong so that it became one.
func (p *problems) addShape(line int, key, message string) {
	if at, why := typingError(p.data, line); at > 0 {
		line, key, message = at, "", why
	}
	p.addAt(line, key, message)
}
