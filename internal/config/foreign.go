package config

import (
	"regexp"
	"slices"
)

var topKey = regexp.MustCompile(`(?m)^\x{feff}?["']?(\w+)["']?[ \t]*:`)

// foreignFormat names the other tool whose file this is, or returns "". It reads the text, because Kamal's ERB may not be valid YAML.
func foreignFormat(data []byte) string {
	has := map[string]bool{}
	for _, m := range topKey.FindAllSubmatch(data, -1) {
		has[string(m[1])] = true
	}

	switch {
	case has["template"], has["members"], slices.ContainsFunc(clusterKeys, func(key string) bool { return has[key] }):
		return ""
	case has["services"]:
		return "Docker Compose"
	case has["servers"] && (has["service"] || has["proxy"]):
		return "Kamal"
	}
	return ""
}
