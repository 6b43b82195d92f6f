package output

import (
	"fmt"
	"slices"
	"strings"
)

// Section is a block of lines on a screen. Blank lines separate sections.
type Section struct {
	lines []string
	// trimOrder ranks the section for shortening on a small screen: highest first, 0 never.
	trimOrder int
	// KeepTail keeps the last lines when shortening, instead of the header and first rows.
	KeepTail bool
	// Attached omits the blank line before the section.
	Attached bool
}

// NewSection returns a section of text. Sections with a higher trimOrder are shortened first, and those with 0 never.
func NewSection(text string, trimOrder int) Section {
	text = strings.Trim(text, "\n")
	if text == "" {
		return Section{}
	}
	return Section{lines: strings.Split(text, "\n"), trimOrder: trimOrder}
}

// shorten reduces a section to n lines, including any count of omitted rows.
func (s *Section) shorten(st Style, n int) {
	switch {
	case n >= len(s.lines):
	case s.KeepTail:
		s.lines = s.lines[len(s.lines)-n:]
	case n < 3: // no room for a header, a row and a count
		s.lines = nil
	default:
		more := len(s.lines) - (n - 1)
		s.lines = append(slices.Clone(s.lines[:n-1]), st.Dim(fmt.Sprintf("%s %d more", st.Symbol("…", "..."), more)))
	}
}

// minRows is the size of a shortened section: a header, two rows and a count of the rest.
const minRows = 4

// JoinSections returns the lines of all sections within height, where 0 is unlimited. It shortens sections first, then drops them in
// the same order.
func JoinSections(st Style, sections []Section, height int) []string {
	size := func() (n int) {
		for _, s := range sections {
			if len(s.lines) > 0 && n > 0 && !s.Attached {
				n++
			}
			n += len(s.lines)
		}
		return n
	}
	sections = slices.Clone(sections)
	order := make([]*Section, 0, len(sections))
	for i := range sections {
		if sections[i].trimOrder > 0 {
			order = append(order, &sections[i])
		}
	}
	slices.SortStableFunc(order, func(a, b *Section) int { return b.trimOrder - a.trimOrder })
	for _, least := range []int{minRows, 0} {
		for _, s := range order {
			if over := size() - height; height > 0 && over > 0 {
				s.shorten(st, max(min(least, len(s.lines)), len(s.lines)-over))
			}
		}
	}
	var lines []string
	for _, s := range sections {
		if len(s.lines) > 0 && len(lines) > 0 && !s.Attached {
			lines = append(lines, "")
		}
		lines = append(lines, s.lines...)
	}
	return lines
}
