package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestInputPastALimit(t *testing.T) {
	numbered := func(format string, n int) string {
		var b strings.Builder
		for i := range n {
			fmt.Fprintf(&b, format, i)
		}
		return b.String()
	}
	const pool = "{name: p%d, members: {addresses: ['10.0.0.1:80']}}\n"
	for name, x := range map[string]struct{ text, want string }{
		"pools in a list":    {"pools:\n" + strings.Repeat("- a\n", 25_000), "more than 256 pools"},
		"pools in documents": {numbered("---\n"+pool, 300), "more than 256 pools"},
		"entries":            {"name: a\nbackend:\n  rules:\n" + strings.Repeat("  - {}\n", maxEntries+1), "no list may have"},
		"unknown keys":       {"name: a\n" + numbered("k%d: v\n", 12_000), "more than 50 errors"},
		"broken documents":   {strings.Repeat("---\n- a\n", 5000), "more than 50 errors"},
		"bytes":              {"name: a\n" + strings.Repeat("#\n", maxPoolFile/2), "the limit is 2 MiB"},
	} {
		_, err := ParseDocument("pools.yml", []byte(x.text))
		got := fmt.Sprint(err)
		if !strings.Contains(got, x.want) {
			t.Errorf("%s: got %.300s, want %q", name, got, x.want)
		}
		if lines := strings.Count(got, "\n"); lines > maxErrors {
			t.Errorf("%s: got %d more lines, want at most %d", name, lines, maxErrors)
		}
	}
}

func TestBackupMayExceedAPoolFile(t *testing.T) {
	var text strings.Builder
	text.WriteString("backup: {cluster: a}\npools:\n")
	for i := range 100 {
		fmt.Fprintf(&text, "- {name: p%d, template: {region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64, user_data: \"#!/bin/sh\\n#%s\"}}\n",
			i, strings.Repeat("x", 60_000))
	}
	if _, err := ParseDocument("backup.yml", []byte(text.String())); err != nil {
		t.Errorf("%d bytes: got %.300v, want no error", text.Len(), err)
	}
}
