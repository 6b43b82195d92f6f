package config_test

import (
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/config"
)

func TestContainerMistakesGetOneError(t *testing.T) {
	for pool, want := range map[string]string{
		"template: {container: nginx}":                                         "is not a mapping",
		"template: {container: {image: a, environment: {}}}, worker: true":     "did you mean env?",
		"template: {container: {image: a, command: bin/jobs -q}}":              "is not split into arguments",
		"template: {container: {image: a, release_command: rails db:migrate}}": "is not split into arguments",
		"template: {container: {image: a, secrets: KEY=hunter22}}":             "(hidden) is not a mapping",
		"members: {tags: web}":                                                 "did you mean tag?",
		"template: {container: {image: a, command: bin/jobs}}":                 "",
		"template: {container: {image: a, command: [one argument]}}":           "",
	} {
		got := ""
		if _, err := config.ParseDocument("web.yml", []byte("pools: [{name: web, "+pool+"}]")); err != nil {
			got = err.Error()
		}
		if (got == "") != (want == "") || !strings.Contains(got, want) || strings.Contains(got, "\n") {
			t.Errorf("%s: got %q, want %q", pool, got, want)
		}
	}
}
