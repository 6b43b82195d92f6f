package e2e

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// standIns are a test's own addresses, tokens and images. An empty field leaves what the page prints.
type standIns struct {
	reservedIP  string
	etcdMembers [3]string
	token       string
	sshKeyID    string
	image       string
}

// replace applies the one table of what a test may change in an example. Anything else that does not work as printed is a bug in the page
// or the product.
func (s standIns) replace(text string) string {
	table := [][2]string{
		{"203.0.113.7", s.reservedIP},
		{"10.0.0.11", s.etcdMembers[0]},
		{"10.0.0.12", s.etcdMembers[1]},
		{"10.0.0.13", s.etcdMembers[2]},

		{"878a490235d53e34b44369b8e78", s.token},
		{"163420", s.sshKeyID},

		{"debian-13-x64", s.image},
	}

	var pairs []string
	for _, row := range table {
		pairs = append(pairs, row[0], cmp.Or(row[1], row[0]))
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

// pageBlock is a code block of a page. Its index counts from 0 at each heading.
type pageBlock struct {
	page, heading string
	index         int
}

// knownBlocks has the blocks that tests run, with an empty value, and the others with the reason.
var knownBlocks = map[pageBlock]string{}

// runBlock declares a block that a test runs. Assign the result to a package variable, so that the linter reports it if no test uses it.
// From its first declaration, TestEveryExampleIsRun checks the whole page.
func runBlock(page, heading string, index int) pageBlock {
	return skipBlock(page, heading, index, "")
}

// skipBlock declares a block that no test runs: var _ = skipBlock(…).
func skipBlock(page, heading string, index int, reason string) pageBlock {
	b := pageBlock{page, heading, index}
	knownBlocks[b] = reason
	return b
}

func (b pageBlock) String() string {
	return fmt.Sprintf("block %d under %q in %s", b.index, b.heading, b.page)
}

// printed returns the block's text with the test's stand-ins.
func (b pageBlock) printed(t testing.TB, s standIns) string {
	t.Helper()
	blocks := readPage(t, b.page)[b.heading].blocks
	if b.index >= len(blocks) {
		t.Fatalf("got %d blocks, want %s", len(blocks), b)
	}
	return s.replace(blocks[b.index])
}

var codeSpan = regexp.MustCompile("`([^`]+)`")

// printedSpan returns the first inline code under a heading that begins with prefix, with the test's stand-ins.
func printedSpan(t testing.TB, page, heading, prefix string, s standIns) string {
	t.Helper()
	for _, span := range codeSpan.FindAllStringSubmatch(readPage(t, page)[heading].prose, -1) {
		if code := strings.ReplaceAll(span[1], "\n", " "); strings.HasPrefix(code, prefix) {
			return s.replace(code)
		}
	}
	t.Fatalf("got no inline code that begins with %q under %q in %s", prefix, heading, page)
	return ""
}

// pageSection is what stands between a heading and the next one of any level.
type pageSection struct {
	prose  string
	blocks []string
}

// pagePart matches a fenced block, which a list may indent, or a heading, or another line.
var pagePart = regexp.MustCompile("(?m)^( *)```.*\n((?s:.*?))^ *```$|^#+ (.+)$|^.+$")

// readPage returns the sections of a page by their headings. Its path is relative to the repository.
func readPage(t testing.TB, page string) map[string]pageSection {
	t.Helper()
	text, err := os.ReadFile("../../" + page)
	if err != nil {
		t.Fatal(err)
	}
	return parsePage(string(text))
}

func parsePage(text string) map[string]pageSection {
	sections, title := map[string]pageSection{}, ""
	for _, part := range pagePart.FindAllStringSubmatch(text, -1) {
		indent, code := part[1], part[2]
		title = cmp.Or(part[3], title)
		section := sections[title]
		if code != "" {
			section.blocks = append(section.blocks, strings.ReplaceAll("\n"+code, "\n"+indent, "\n")[1:])
		} else {
			section.prose += part[0] + "\n"
		}
		sections[title] = section
	}
	return sections
}

// TestEveryExampleIsRun fails when a page whose examples are tested gains or loses a code block.
func TestEveryExampleIsRun(t *testing.T) {
	pages := map[string]bool{}
	for b := range knownBlocks {
		b.printed(t, standIns{})
		pages[b.page] = true
	}

	for _, page := range slices.Sorted(maps.Keys(pages)) {
		for title, section := range readPage(t, page) {
			for i, code := range section.blocks {
				b := pageBlock{page, title, i}
				if _, ok := knownBlocks[b]; !ok {
					t.Errorf("got no test for %s, want runBlock, or skipBlock with a reason:\n%s", b, code)
				}
			}
		}
	}
}
