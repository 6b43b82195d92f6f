package session

import (
	"fmt"
	"io"

	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/view"
	"github.com/doproxy/doproxy/inventory/secret"
)

// Print writes for people.
func (s *Session) Print(text string) {
	if s.Format != "json" {
		_, _ = io.WriteString(s.Out, text)
	}
}

// Warnf tells on standard error of something that the user should know although
// the command goes on.
func (s *Session) Warnf(format string, args ...any) { s.logf("warning", format, args...) }

// Noticef tells there of something that needs no attention.
func (s *Session) Noticef(format string, args ...any) { s.logf("notice", format, args...) }

// logf writes a line; with -o json it is an object, as an error is.
func (s *Session) logf(kind, format string, args ...any) {
	text := output.Sanitize(secret.Hide(fmt.Sprintf(format, args...)))
	if s.ErrStyle.Terminal {
		text = output.LocalTimes(text, s.Options.Now())
	}
	switch {
	case s.Format == "json":
		_ = output.WriteJSONLine(s.ErrOut, map[string]string{kind: text})
	case kind == "warning":
		fmt.Fprintf(s.ErrOut, "doproxy: warning: %s\n", text)
	default:
		fmt.Fprintf(s.ErrOut, "doproxy: %s\n", text)
	}
}

// ShowList shows resources. On a pipe each has its line, or without one the texts of the columns; with -o json they are a member of an
// object. none is said where there are none.
func ShowList[T proto.Message](s *Session, member string, items []T, columns []view.Column[T], line func(T) string, none string) error {
	switch {
	case s.Format == "json":
		return output.WriteJSON(s.Out, map[string]any{member: output.ProtoList(items)})
	case len(items) == 0 && none != "":
		s.Print(none + "\n")
	case s.Format == "table" || line == nil:
		s.Print(s.Style.Table(s.Options.Now(), output.TableOf(items, columns), s.Format == "table"))
	default:
		s.Print(view.Each(items, func(item T) string { return line(output.Sanitized(item)) }))
	}
	return nil
}

// Show writes how a command ended: the value with -o json, otherwise the text.
func (s *Session) Show(value any, text string) error {
	if s.Format != "json" {
		s.Print(text)
		return nil
	}
	if m, isMessage := value.(proto.Message); isMessage {
		value = output.ProtoJSON(m)
	}
	return output.WriteJSON(s.Out, value)
}

// Showf is show with a format, whose arguments are cleaned.
func (s *Session) Showf(value any, format string, args ...any) error {
	for i, arg := range args {
		if text, isText := arg.(string); isText {
			args[i] = output.Sanitize(text)
		}
	}
	return s.Show(value, fmt.Sprintf(format, args...))
}
