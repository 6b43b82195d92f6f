package dev

import (
	"strings"
	"testing"

	"github.com/doproxy/doproxy/haproxy"
)

func TestTemplateWithSource(t *testing.T) {
	text := templateWithSource("127.64.255.1")
	_, defaults, _ := strings.Cut(text, "\ndefaults\n")
	if !strings.HasPrefix(defaults, "    source 127.64.255.1\n") {
		t.Errorf("the defaults begin with %.50q", defaults)
	}
	if _, err := haproxy.ParseTemplate(text); err != nil {
		t.Error(err)
	}
}
