package faults

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var update = flag.Bool("update", false, "rewrite the tables in docs/failure-modes.md")

const (
	manualPage  = "../../docs/failure-modes.md"
	tableHeader = "| Fault | Node | Reserved IP | DNS record | Leadership | Pages | Possible pages |\n" +
		"| --- | --- | --- | --- | --- | --- | --- |\n"
)

// TestManualTable keeps the manual's table equal to the matrix.
func TestManualTable(t *testing.T) {
	text, err := os.ReadFile(manualPage)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, hasTable := strings.Cut(string(text), tableHeader)
	if !hasTable {
		t.Fatalf("%s has no table with this header:\n%s", manualPage, tableHeader)
	}
	got, after, _ := strings.Cut(rest, "\n\n")
	want := formatRows(matrix)

	if *update {
		if err := os.WriteFile(manualPage, []byte(before+tableHeader+want+"\n\n"+after), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s differs from the matrix: run `make generate` (-want +got):\n%s", manualPage, diff)
	}
}

// formatRows names a fault only in the first of its rows.
func formatRows(rows []row) string {
	var lines []string
	for i, r := range rows {
		text := r.fault.text
		if i > 0 && rows[i-1].fault.name == r.fault.name {
			text = ""
		}
		lines = append(lines, fmt.Sprintf("| %s | %s | %s | %s | %s | %s | %s |",
			text, formatNode(r), formatOutcome(r.address), formatRecord(r), formatOutcome(r.leadership), formatPages(r.must), formatPages(r.may)))
	}
	return strings.Join(lines, "\n")
}

func formatNode(r row) string {
	return string(r.on) + map[store]string{raft: ", with Raft", etcd: ", with etcd", localEtcd: ", with etcd on the nodes"}[r.store]
}

func formatRecord(r row) string {
	if r.record == removed && r.victim != "" {
		return fmt.Sprintf("the %s's is %s", r.victim, formatOutcome(r.record))
	}
	return formatOutcome(r.record)
}

func formatOutcome(o outcome) string {
	if o == moves || o == removed {
		return "**" + string(o) + "**"
	}
	return string(o)
}

func formatPages(conditions pages) string {
	if len(conditions) == 0 {
		return "–"
	}
	return "`" + strings.Join(conditions, "`, `") + "`"
}

// TestSample fails if a row of the sample is renamed, which would silently shrink it.
func TestSample(t *testing.T) {
	for _, name := range sample {
		if !slices.ContainsFunc(expand(matrix), func(r row) bool { return r.name() == name }) {
			t.Errorf("the matrix has no row %s", name)
		}
	}
}
