package prose

import (
	"regexp"
	"strings"
)

// plainWord matches a first word that is no name, key or command.
var plainWord = regexp.MustCompile(`^[a-z][a-z']*[,:]?( |$)`)

// Capitalize begins a text with a capital, unless it begins with a name such as lb-1, limits.droplets or doproxy.
func Capitalize(text string) string {
	if !plainWord.MatchString(text) || strings.HasPrefix(text, "doproxy") {
		return text
	}
	return strings.ToUpper(text[:1]) + text[1:]
}

// Sentences joins the parts that are not empty. Like any message, the result can follow a label, and has no final period.
func Sentences(parts ...string) (text string) {
	for _, part := range parts {
		if text == "" {
			text = part
		} else if part != "" {
			text += ". " + Capitalize(part)
		}
	}
	return text
}

// FirstSentence returns the first part of a text from Sentences.
func FirstSentence(text string) string {
	first, _, _ := strings.Cut(text, ". ")
	return first
}

// Quotes reports whether a text includes a message, which may begin one of its sentences. It only keeps output from repeating
// itself, and works for any wording.
func Quotes(text, message string) bool {
	return strings.Contains(text, message) || strings.Contains(text, Capitalize(message))
}
