package app

import (
	"runtime/debug"
	"testing"
)

func TestVersionOf(t *testing.T) {
	settings := func(modified string) []debug.BuildSetting {
		return []debug.BuildSetting{
			{Key: "vcs.revision", Value: "1a2b3c4d5e6f708192a3b4c5d6e7f8091a2b3c4d"},
			{Key: "vcs.time", Value: "2026-01-02T03:04:05Z"},
			{Key: "vcs.modified", Value: modified},
		}
	}
	for _, c := range []struct {
		module   string
		settings []debug.BuildSetting
		want     string
	}{
		{"v1.2.3", settings("false"), "v1.2.3"},
		{"(devel)", settings("false"), "20260102030405-1a2b3c4d5e6f"},
		{"", settings("true"), "20260102030405-1a2b3c4d5e6f+dirty"},
		{"(devel)", nil, "dev"},
	} {
		if got := versionOf(&debug.BuildInfo{Main: debug.Module{Version: c.module}, Settings: c.settings}); got != c.want {
			t.Errorf("module %q, settings %v: got %q, want %q", c.module, c.settings, got, c.want)
		}
	}
}
