package session

import (
	"fmt"
	"io"

	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory/secret"
)

// Print writes text to standard output, except with -o json.
func (s *Session) Print(text string) {
	if s.Format != "json" {
		_, _ = io.WriteString(s.Out, text)
	}
}

// isTerminalView reports whether standard output is formatted for a person, and not for a program.
func (s *Session) isTerminalView() bool { return s.Format == "table" && s.Style.Terminal }

// PrintWarnings writes the warnings about a result to standard error. In piped output they are part of the result, where scripts expect
// them, and with -o json the result has them already.
func (s *Session) PrintWarnings(warnings []string) {
	if !s.isTerminalView() {
		s.Print(output.WarningLines(warnings))
		return
	}
	for _, warning := range warnings {
		s.Warnf("%s", warning)
	}
}

// Warnf writes a warning to standard error.
func (s *Session) Warnf(format string, args ...any) { s.logf("warning", format, args...) }

// Noticef writes a notice to standard error.
func (s *Session) Noticef(format string, args ...any) { s.logf("notice", format, args...) }

// logf writes a sanitized line to standard error, as an object with -o json.
func (s *Session) logf(kind, format string, args ...any) {
	text := output.Sanitize(secret.Hide(fmt.Sprintf(format, args...)))
	if s.ErrStyle.Terminal {
		text = output.LocalTimes(text, s.Options.Now())
	}
	switch {
	case s.Format == "json":
		_ = output.WriteJSONLine(s.ErrOut, map[string]string{kind: text})
	case kind == "warning":
		fmt.Fprintln(s.ErrOut, s.ErrStyle.Yellow(s.ErrStyle.Wrap("doproxy: warning: "+text)))
	default:
		fmt.Fprintln(s.ErrOut, s.ErrStyle.Wrap("doproxy: "+text))
	}
}

// ShowList prints items as a table, or under member with -o json. Plain output uses line, or the columns if line is nil. none is the
// message for an empty list.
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

// Show prints value with -o json, and text otherwise.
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

// Showf is like Show with a format. It sanitizes string arguments.
func (s *Session) Showf(value any, format string, args ...any) error {
	for i, arg := range args {
		if text, isText := arg.(string); isText {
			args[i] = output.Sanitize(text)
		}
	}
	return s.Show(value, fmt.Sprintf(format, args...))
}
