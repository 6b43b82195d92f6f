package idn_test

import (
	"testing"

	"github.com/doproxy/doproxy/internal/model/idn"
)

func TestToASCII(t *testing.T) {
	for text, want := range map[string]string{
		"Bücher.example.":                "xn--bcher-kva.example.",
		"bu\u0308cher.example":           "xn--bcher-kva.example",
		"straße.example":                 "xn--strae-oqa.example",
		"*.my_app.пример.рф:8080":        "*.my_app.xn--e1afmkfd.xn--p1ai:8080",
		"https://ü:ö@bücher.example/ä@ß": "https://ü:ö@xn--bcher-kva.example/ä@ß",
		"Ops@bücher.example":             "Ops@xn--bcher-kva.example",
	} {
		if got := idn.ToASCII(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestToASCIILeavesOtherTexts(t *testing.T) {
	for _, want := range []string{"", "Example.com", "[::1]:80", "/bücher", "ü.a–b.example", "ü b.example", "\u00ad", "\xff.example", "ü\n"} {
		if got := idn.ToASCII(want); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
