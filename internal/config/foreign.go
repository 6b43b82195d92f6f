package config

import (
	"slices"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

// ForeignFormat is a kind of file of another tool, as messages name it.
type ForeignFormat string

// The formats that `doproxy init` converts.
const (
	AppPlatform ForeignFormat = "an App Platform spec"
	Compose     ForeignFormat = "a Docker Compose file"
	Fly         ForeignFormat = "a Fly.io file"
	Kamal       ForeignFormat = "a Kamal file"
	Procfile    ForeignFormat = "a Procfile"
)

var (
	topKey = lazyregexp.New(`(?m)^\x{feff}?["']?(\w+)["']?[ \t]*:`)
	// componentList tells App Platform's list of services from Compose's mapping.
	componentList = lazyregexp.New(`(?m)^\x{feff}?(services|workers|static_sites):(\s|#.*\n)*[-\[]`)
	flySetting    = lazyregexp.New(`(?m)^\x{feff}?((app|primary_region)\s*=|\[(http_service|processes|\[services\])\])`)
	processType   = lazyregexp.New(`(?m)^\x{feff}?(web|worker|release):[ \t]*[\w./]`)
)

// DetectForeignFormat returns the format of another tool's file, or "". It reads the text, because Kamal's ERB may not be valid YAML.
func DetectForeignFormat(data []byte) ForeignFormat {
	has := map[string]bool{}
	for _, m := range topKey.FindAllSubmatch(data, -1) {
		has[string(m[1])] = true
	}

	switch {
	case has["template"], has["members"], has["pools"]:
		return ""
	case componentList.Match(data): // before the cluster's keys, because it may have an ingress too
		return AppPlatform
	case slices.ContainsFunc(clusterKeys, func(key string) bool { return has[key] }):
		return ""
	case has["services"]:
		return Compose
	case has["servers"] && has["proxy"], has["service"] && (has["servers"] || has["image"]):
		return Kamal
	case flySetting.Match(data):
		return Fly
	case processType.Match(data) && !has["name"]:
		return Procfile
	}
	return ""
}
