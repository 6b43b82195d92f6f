package cli

import (
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/text"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/internal/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// eventLine is one event for a terminal, of which it takes one line.
func eventLine(st style, e *doproxyv1.Event) string {
	e = cleaned(e)
	return st.clip(strings.TrimRight(eventHead(st, e)+joinFix(view.EventMessage(e), e.GetFix()), " "))
}

// eventLines is one event for a terminal, on as many lines as its message takes.
// The further ones stand below the message, or where that leaves little room below
// the type.
func eventLines(st style, e *doproxyv1.Event) string {
	const least, narrow = 35, 10
	e = cleaned(e)
	head, message := eventHead(st, e), joinFix(view.EventMessage(e), e.GetFix())
	width := text.StringWidthWithoutEscSequences(head)
	if width+text.StringWidthWithoutEscSequences(message) <= st.width {
		return strings.TrimRight(head+message, " ")
	}
	if st.width-width >= least {
		return head + wrap(message, st.width, strings.Repeat(" ", width))
	}
	indent := strings.Repeat(" ", narrow)
	return st.clip(strings.TrimRight(head, " ")) + "\n" + indent + wrap(message, st.width, indent)
}

// eventHead is what stands before the message: time, type and subject. These are columns, unless the terminal is too narrow for them.
func eventHead(st style, e *doproxyv1.Event) string {
	const narrow = 60
	kind, about := pad(e.GetType(), 25), pad(view.EventSubject(e), 12)
	if st.width > 0 && st.width < narrow {
		kind, about = e.GetType(), view.EventSubject(e)
	}
	return st.dim(clock(e.GetTime())) + "  " + st.tone(view.EventTone(e.GetType()), kind) + "  " + st.bold(about) + "  "
}

func pad(s string, width int) string {
	if n := width - len([]rune(s)); n > 0 {
		return s + strings.Repeat(" ", n)
	}
	return s
}

func clock(t *timestamppb.Timestamp) string {
	if t == nil {
		return "--:--:--"
	}
	return t.AsTime().Local().Format(time.TimeOnly)
}
