package config

import (
	"bytes"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/hexid"
	"github.com/doproxy/doproxy/internal/model/lazyregexp"
	"github.com/doproxy/doproxy/internal/model/lists"
)

// A configuration names files beside it: certificates of CAs, maps and pages. The name of each has a hash of its
// Content, so that such a file never changes: the configuration file alone decides what HAProxy loads, and the previous one
// still has its own if it comes back.

// SideFile is a file that a configuration names.
type SideFile struct{ Path, Content string }

func newSideFile(configFile, kind, extension, content string) SideFile {
	return SideFile{configFile + "." + kind + "-" + hexid.ShortSum(content, 8) + extension, content}
}

// caFile returns where certificates of CAs are kept for a configuration file.
func caFile(configFile, ca string) string { return newSideFile(configFile, "ca", ".pem", ca).Path }

// RouteMapPrefix begins the name of each map of routes of a configuration file.
func RouteMapPrefix(configFile string) string { return configFile + ".routes-" }

// SettingsMapPrefix begins the name of each map of settings of a configuration file.
func SettingsMapPrefix(configFile string) string { return configFile + ".settings-" }

// mapName is what distinguishes maps of one kind by their names. HAProxy can be given another one's content at run time.
var mapName = lazyregexp.New(`\.(routes|fast|settings|https)-[0-9a-f]{16}\.map`)

// settingsMap returns the file with the map of the settings that HAProxy looks up for each request.
func (c *Config) settingsMap() SideFile {
	return newMapFile(c.File, "settings", "settings of pools that change without a reload", SettingsEntries(c.Backends))
}

func newMapFile(configFile, kind, description string, entries map[string]string) SideFile {
	var text strings.Builder
	text.WriteString("# Written by doproxy: " + description + ".\n")
	for key, value := range lists.ByKey(entries) {
		text.WriteString(key + " " + value + "\n")
	}
	return newSideFile(configFile, kind, ".map", text.String())
}

// SideFiles returns the files that HAProxy needs beside the configuration file.
func SideFiles(c *Config) []SideFile {
	routes := c.compiledRoutes()
	files := []SideFile{routes.routeMap, routes.fastMap, c.settingsMap()}
	if c.ClientCA != "" {
		files = append(files, SideFile{caFile(c.File, c.ClientCA), c.ClientCA})
	}
	if len(c.bodyLimitedBackends()) > 0 {
		files = append(files, c.bodyFilterFile())
	}
	if c.HTTPS != nil {
		files = append(files, c.httpsMap())
	}
	for i := range c.Backends {
		b := &c.Backends[i]
		if b.TLS != nil && b.TLS.CAFile != "" && b.TLS.CAFile != SystemCAFile {
			files = append(files, SideFile{b.TLS.CAFile, b.TLS.CA})
		}
		for _, page := range []*Page{b.Maintenance.Page, b.ErrorPage} {
			if page != nil {
				files = append(files, SideFile{page.File, page.Text})
			}
		}
		for j := range b.Servers {
			if own := b.Servers[j].Own; own != nil && own.TLS != nil && own.TLS.CAFile != "" && own.TLS.CAFile != SystemCAFile {
				files = append(files, SideFile{own.TLS.CAFile, own.TLS.CA})
			}
		}
	}
	slices.SortFunc(files, func(a, b SideFile) int { return strings.Compare(a.Path, b.Path) })
	return slices.Compact(files)
}

// SideFilesOf returns the side files that a rendering of the configuration names.
func SideFilesOf(c *Config, content []byte) []SideFile {
	return slices.DeleteFunc(SideFiles(c), func(f SideFile) bool { return !bytes.Contains(content, []byte(f.Path)) })
}

// SideFilePatterns match all side files, when appended to the name of the configuration file.
var SideFilePatterns = []string{
	".ca-*.pem", ".routes-*.map", ".fast-*.map", ".settings-*.map", ".https-*.map", ".page-*.txt", ".body-*.lua",
}
