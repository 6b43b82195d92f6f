package userdata

import "testing"

func TestEncode(t *testing.T) {
	for text, want := range map[string]string{
		"":               "",
		"#!/bin/sh\n":    "#!/bin/sh\n",
		`{"a": "é"}`:     `{"a": "é"}`,
		"#!/bin/sh\n# é": "Content-Type: text/plain; charset=utf-8\nMIME-Version: 1.0\nContent-Transfer-Encoding: base64\n\nIyEvYmluL3NoCiMgw6k=\n",
	} {
		if got, _ := Encode(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
