package app

import (
	"runtime/debug"
	"strings"
	"time"
)

// recordedVersion is the version of a program that was built without the Makefile, such as by `go install`.
func recordedVersion() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "dev"
	}
	return versionOf(info)
}

// versionOf is the version of the module or, if that has none, the commit and its time; "dev" if neither is known.
func versionOf(info *debug.BuildInfo) string {
	if v := info.Main.Version; v != "" && v != "(devel)" {
		return v
	}
	settings := map[string]string{}
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}
	revision := settings["vcs.revision"]
	if revision == "" {
		return "dev"
	}
	version := revision[:min(len(revision), 12)]
	if at, err := time.Parse(time.RFC3339, settings["vcs.time"]); err == nil {
		version = at.UTC().Format("20060102150405") + "-" + version
	}
	if strings.EqualFold(settings["vcs.modified"], "true") {
		version += "+dirty"
	}
	return version
}
