package session

import (
	"strings"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/cli/clierr"
)

// RememberLog records the lines of a log that the command has printed.
func (s *Session) RememberLog(log []string) {
	for _, line := range log {
		s.shownLines.Store(stripDigits(line), nil)
	}
}

// MarkRepeatedLog keeps a terminal from showing a failure's log again. Two crashes differ in their times and process IDs, so digits do
// not count.
func (s *Session) MarkRepeatedLog(f *clierr.Failure) {
	for line := range strings.SplitSeq(f.Metadata()[api.MetadataLog], "\n") {
		if _, isShown := s.shownLines.Load(stripDigits(line)); !isShown {
			return
		}
	}
	f.IsLogShown = s.ErrStyle.Terminal
}
