package agent

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"
)

// dedupInterval is how long a warning that comes again and again is not logged again.
const dedupInterval = time.Minute

// dedupHandler logs warnings and errors that are the same to the letter once in a
// dedupInterval: what waits for a store tries again for as long as the store is away.
// At level debug nothing is left out.
type dedupHandler struct {
	next   slog.Handler
	prefix string // attributes that all records of this logger have
	logged *loggedTexts
}

func newDedupHandler(next slog.Handler) slog.Handler {
	if next.Enabled(context.Background(), slog.LevelDebug) {
		return next
	}
	return dedupHandler{next: next, logged: &loggedTexts{last: map[string]time.Time{}}}
}

// Enabled implements slog.Handler.
func (h dedupHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.next.Enabled(ctx, level)
}

// Handle implements slog.Handler.
func (h dedupHandler) Handle(ctx context.Context, record slog.Record) error {
	if record.Level >= slog.LevelWarn {
		var text strings.Builder
		text.WriteString(h.prefix + record.Message)
		record.Attrs(func(a slog.Attr) bool {
			text.WriteString(" " + a.String())
			return true
		})
		if !h.logged.add(text.String(), record.Time) {
			return nil
		}
	}
	return h.next.Handle(ctx, record)
}

// WithAttrs implements slog.Handler.
func (h dedupHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	for _, a := range attrs {
		h.prefix += a.String() + " "
	}
	h.next = h.next.WithAttrs(attrs)
	return h
}

// WithGroup implements slog.Handler.
func (h dedupHandler) WithGroup(name string) slog.Handler {
	h.prefix += name + "."
	h.next = h.next.WithGroup(name)
	return h
}

// maxLoggedTexts bounds what is remembered.
const maxLoggedTexts = 1000

// loggedTexts are the texts that were logged, with the time at which they were last.
type loggedTexts struct {
	mu   sync.Mutex
	last map[string]time.Time
}

// add returns false if a text was logged less than a dedupInterval ago.
func (l *loggedTexts) add(text string, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if at, ok := l.last[text]; ok && now.Sub(at) < dedupInterval {
		return false
	}
	if len(l.last) >= maxLoggedTexts {
		clear(l.last)
	}
	l.last[text] = now
	return true
}
