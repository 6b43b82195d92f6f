package auth

import (
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/doproxy/doproxy/internal/model/release"
)

// isHiddenLog reports whether a text is the log of another pool that one of the caller's pools has kept. A source does so when it is
// rolled back because a linked pool failed.
func (l *limiter) isHiddenLog(text string) bool {
	for g := range l.others.st.Generations.Values() {
		isOfOtherPool := l.Covers(g.Pool) && !l.Covers(release.FailedPool(g))
		if isOfOtherPool && strings.Join(g.FailureLog, "\n") == text {
			return true
		}
	}
	return false
}

// hasHiddenLog reports whether a list field has the lines of such a log.
func (l *limiter) hasHiddenLog(fd protoreflect.FieldDescriptor, list protoreflect.List) bool {
	if fd.Name() != "log" && fd.Name() != "failure_log" {
		return false
	}
	lines := make([]string, list.Len())
	for i := range lines {
		lines[i] = list.Get(i).String()
	}
	return l.isHiddenLog(strings.Join(lines, "\n"))
}
