package live

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"
)

const (
	held       = "held"
	failed     = "FAILED"
	notChecked = "not checked"
)

type result struct {
	check
	verdict, detail string
	took            time.Duration
	isInapplicable  bool
}

// credentials matches the tokens of DigitalOcean and doproxy, and PEM blocks.
var credentials = regexp.MustCompile(`do[opr]_v1_\w+|doproxy_\S+_\S+|doproxy-join-\S+|(?s:-----BEGIN.*?(-----END[A-Z ]*-----|$))`)

func (r *run) redact(text string) string {
	for _, secret := range []string{r.account.token, r.password} {
		if secret != "" {
			text = strings.ReplaceAll(text, secret, "***")
		}
	}
	return credentials.ReplaceAllString(text, "***")
}

// writeReport prints and saves the report, and reports whether every check held.
func (r *run) writeReport() bool {
	has := func(verdict string) bool {
		return slices.ContainsFunc(r.results, func(row result) bool { return row.verdict == verdict && !row.isInapplicable })
	}
	title, outcome, target, path := "Acceptance test", "passed", "DigitalOcean", r.home()+".md"
	if has(failed) {
		outcome = "failed"
	} else if has(notChecked) {
		outcome = "incomplete"
	}
	if r.api != realAPI {
		target = "a simulator, which proves nothing about DigitalOcean"
	}
	if r.cleanup != "" {
		title, path = "Cleanup", r.home()+"-cleanup.md"
	}
	version, _ := r.doproxy(context.Background(), "--version")
	text := fmt.Sprintf("# %s: %s\n\n- Target: %s\n- Run: %s in %s, finished %s\n- Version: %s\n\n## Steps\n\n%s", title, outcome, target,
		r.name, r.region, time.Now().UTC().Format(time.RFC3339), strings.TrimSpace(version), r.formatTable(step, promise))
	if r.cleanup == "" {
		text += r.formatBoots() + "\n## Assumptions of the simulator\n\n" + r.formatTable(assumption) +
			"\nThis test does not check these assumptions:\n\n- " + strings.Join(untested, "\n- ") + "\n"
	}
	fmt.Print("\n", text, "\n")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		fmt.Println("The report was not saved:", err)
		return false
	}
	fmt.Printf("%s %s. The report is in %s\n", title, outcome, path)
	return outcome == "passed"
}

func (r *run) formatTable(kinds ...kind) string {
	text, cell := "| Result | Check | Time | Detail |\n| --- | --- | --- | --- |\n", strings.NewReplacer("\n", "; ", "|", `\|`)
	for _, row := range r.results {
		if row.verdict == held && row.kind == step {
			row.verdict = "done"
		}
		if slices.Contains(kinds, row.kind) {
			text += fmt.Sprintf("| %s | %s | %s | %s |\n", row.verdict, row.text, row.took.Round(time.Second), cell.Replace(r.redact(row.detail)))
		}
	}
	return text
}
