package cli

import (
	"fmt"
	"slices"
	"strings"
)

// section is a part of a screen. Between two sections is an empty line.
type section struct {
	lines []string
	// cut says when the section is shortened where a screen is too low: the highest
	// first, 0 never.
	cut int
	// newest: the last lines say most, and stay. Otherwise it begins with a head.
	newest bool
	// near: there is no empty line before it.
	near bool
}

func newSection(text string, cut int) section {
	text = strings.Trim(text, "\n")
	if text == "" {
		return section{}
	}
	return section{lines: strings.Split(text, "\n"), cut: cut}
}

// shorten leaves n lines of a section, of which one may say how many are missing.
func (s *section) shorten(st style, n int) {
	switch {
	case n >= len(s.lines):
	case s.newest:
		s.lines = s.lines[len(s.lines)-n:]
	case n < 3: // a head and how many more, without a row, says nothing
		s.lines = nil
	default:
		more := len(s.lines) - (n - 1)
		s.lines = append(slices.Clone(s.lines[:n-1]), st.dim(fmt.Sprintf("%s %d more", st.sign("…", "..."), more)))
	}
}

// leastRows is what is left of a section that others need room of: its head, two
// rows, and how many more there are.
const leastRows = 4

// joined are the lines of all sections, shortened to height; 0 is no limit. Where
// shortening does not do, whole sections go, in the same order.
func joinedSections(st style, sections []section, height int) []string {
	size := func() (n int) {
		for _, s := range sections {
			if len(s.lines) > 0 && n > 0 && !s.near {
				n++
			}
			n += len(s.lines)
		}
		return n
	}
	sections = slices.Clone(sections)
	order := make([]*section, 0, len(sections))
	for i := range sections {
		if sections[i].cut > 0 {
			order = append(order, &sections[i])
		}
	}
	slices.SortStableFunc(order, func(a, b *section) int { return b.cut - a.cut })
	for _, least := range []int{leastRows, 0} {
		for _, s := range order {
			if over := size() - height; height > 0 && over > 0 {
				s.shorten(st, max(min(least, len(s.lines)), len(s.lines)-over))
			}
		}
	}
	var lines []string
	for _, s := range sections {
		if len(s.lines) > 0 && len(lines) > 0 && !s.near {
			lines = append(lines, "")
		}
		lines = append(lines, s.lines...)
	}
	return lines
}
