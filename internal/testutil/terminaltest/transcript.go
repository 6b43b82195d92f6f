package terminaltest

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// Step is a command or a file of a guide.
type Step struct {
	Command string // without the prompt and any comment; empty for a file
	// Shown is the output that the guide shows for the command, in which "..." stands for any lines.
	Shown []string
	YAML  string
}

var codeBlock = regexp.MustCompile("(?ms)^```(sh|console|yaml)\n(.*?)^```")

// Steps returns the commands and YAML files of a Markdown page. A heading selects one section, and "" the whole page.
func Steps(t *testing.T, page, heading string) (steps []Step) {
	t.Helper()
	data, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	text := string(data)
	if heading != "" {
		_, text, _ = strings.Cut(text, "\n## "+heading+"\n")
		text, _, _ = strings.Cut(text, "\n## ")
	}

	for _, block := range codeBlock.FindAllStringSubmatch(text, -1) {
		if block[1] == "yaml" {
			steps = append(steps, Step{YAML: block[2]})
		} else {
			steps = append(steps, commands(block[2], block[1] == "console")...)
		}
	}
	if len(steps) == 0 {
		t.Fatalf("%s has no commands under %q", page, heading)
	}
	return steps
}

// commands parses a code block. Without prompts, every line is a command.
func commands(block string, hasPrompts bool) (steps []Step) {
	for line := range strings.SplitSeq(strings.TrimSuffix(block, "\n"), "\n") {
		if command, ok := strings.CutPrefix(line, "$ "); ok || !hasPrompts {
			command, _, _ = strings.Cut(command, " #")
			steps = append(steps, Step{Command: strings.TrimSpace(command)})
		} else if last := len(steps) - 1; last >= 0 {
			steps[last].Shown = append(steps[last].Shown, line)
		}
	}
	return steps
}

var (
	stepTime = regexp.MustCompile(`(?m) {3,}\d+[sm]$`)
	duration = regexp.MustCompile(`\b\d+[sm]\b( {2,})?`)
	date     = regexp.MustCompile(`\d{4}-\d\d-\d\d \d\d:\d\d:\d\d`)
)

// WithoutTimes replaces the durations and dates in a command's output, which differ between runs.
func WithoutTimes(text string) string {
	text = stepTime.ReplaceAllStringFunc(text, func(s string) string { return strings.Repeat(" ", len(s)-2) + "Ns" })
	text = date.ReplaceAllString(text, "YYYY-MM-DD hh:mm:ss")
	return duration.ReplaceAllStringFunc(text, func(s string) string {
		if strings.HasSuffix(s, " ") { // a column keeps its width
			return "Ns" + strings.Repeat(" ", len(s)-2)
		}
		return "Ns"
	})
}

var digits = regexp.MustCompile(`\d+`)

// CheckShown fails if a guide shows other output than a command has printed. Numbers, such as times and addresses, and spacing may differ.
func (s Step) CheckShown(t *testing.T, printed string) {
	t.Helper()
	outline := func(text string) string {
		return strings.Join(strings.Fields(digits.ReplaceAllString(WithoutTimes(text), "0")), " ")
	}
	var parts []string
	for part := range strings.SplitSeq("\n"+strings.Join(s.Shown, "\n"), "\n...") {
		parts = append(parts, regexp.QuoteMeta(outline(part)))
	}
	if len(s.Shown) > 0 && !regexp.MustCompile("^"+strings.Join(parts, ".*")+"$").MatchString(outline(printed)) {
		t.Errorf("%s printed:\n%s\nbut the guide shows:\n%s", s.Command, printed, strings.Join(s.Shown, "\n"))
	}
}

// Golden compares a transcript with a file, or with update set, rewrites the file.
func Golden(t *testing.T, file, got string, update bool) {
	t.Helper()
	if update {
		if err := os.WriteFile(file, []byte(got), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(strings.Split(string(want), "\n"), strings.Split(got, "\n")); diff != "" {
		t.Errorf("%s differs (-want +got); if that is intended, run this test with -update:\n%s", file, diff)
	}
}
