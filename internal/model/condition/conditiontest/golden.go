// Package conditiontest compares the treatment of types with answers.golden, so that who is paged, and when, does not change by accident.
package conditiontest

import (
	_ "embed"
	"fmt"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/inventory"
)

//go:embed answers.golden
var golden string

// Answers has a type's answers to some of the file's questions.
type Answers map[string]any

// Check fails the test for each answer that differs from the recorded one.
func Check(t *testing.T, ask func(inventory.EventType) Answers) {
	t.Helper()
	for kind, recorded := range readGolden() {
		for question, answer := range ask(kind) {
			got := fmt.Sprint(answer)
			if got == "false" {
				got = ""
			}
			if want := recorded[question]; got != want {
				t.Errorf("%s: %s: got %q, want %q as in conditiontest/answers.golden", kind, question, got, want)
			}
		}
	}
}

// List formats an answer that has several items.
func List[T ~string](items []T) string {
	var texts []string
	for _, item := range items {
		texts = append(texts, string(item))
	}
	return strings.Join(texts, ", ")
}

func readGolden() map[inventory.EventType]map[string]string {
	all := map[inventory.EventType]map[string]string{}
	var answers map[string]string
	for line := range strings.Lines(golden) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		line = strings.TrimSpace(line)
		if question, answer, ok := strings.Cut(line, ": "); ok {
			answers[question] = answer
			continue
		}
		answers = map[string]string{}
		all[inventory.EventType(line)] = answers
	}
	return all
}
