package config

import "testing"

func TestWithoutMapNames(t *testing.T) {
	const hash = "-0123456789abcdef.map"
	for _, file := range []string{
		"", ".map", "a.routes" + hash, "map(a.settings" + hash + ") map(a.fast" + hash + ",x)\n", ".https" + hash + ".https" + hash + ".map",
		"own.map a.other" + hash, "a.routes-0123.map",
	} {
		if got, want := string(withoutMapNames([]byte(file))), mapName.ReplaceAllString(file, ""); got != want {
			t.Errorf("%q: got %q, want %q", file, got, want)
		}
	}
}
