package output

import (
	"fmt"
	"slices"
	"strings"
)

// Section is a part of a screen. Between two sections is an empty line.
type Section struct {
	lines []string
	// trimOrder says when the section is shortened where a screen is too low: the highest
	// first, 0 never.
	trimOrder int
	// KeepTail: the last lines say most, and stay. Otherwise it begins with a head.
	KeepTail bool
	// Attached: there is no empty line before it.
	Attached bool
}

func NewSection(text string, cut int) Section {
	text = strings.Trim(text, "\n")
	if text == "" {
		return Section{}
	}
	return Section{lines: strings.Split(text, "\n"), trimOrder: cut}
}

// shorten leaves n lines of a section, of which one may say how many are missing.
func (s *Section) shorten(st Style, n int) {
	switch {
	case n >= len(s.lines):
	case s.KeepTail:
		s.lines = s.lines[len(s.lines)-n:]
	case n < 3: // a head and how many more, without a row, says nothing
		s.lines = nil
	default:
		more := len(s.lines) - (n - 1)
		s.lines = append(slices.Clone(s.lines[:n-1]), st.Dim(fmt.Sprintf("%s %d more", st.Symbol("…", "..."), more)))
	}
}

// minRows is what is left of a section that others need room of: its head, two
// rows, and how many more there are.
const minRows = 4

// joined are the lines of all sections, shortened to height; 0 is no limit. Where
// shortening does not do, whole sections go, in the same order.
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
