package manifest

import (
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/doproxy/doproxy/internal/container/registry"
	"github.com/doproxy/doproxy/internal/model/lazyregexp"
	"github.com/doproxy/doproxy/inventory"
)

// ParsePort returns a port that a container may use, or zero.
func ParsePort(text string) uint16 {
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil || registry.IsReservedPort(uint16(port)) {
		return 0
	}
	return uint16(port)
}

// CheckDomain is the check of backend.hosts, for one name that can get a certificate without further settings.
func CheckDomain(domain string) string {
	_, err := netip.ParseAddr(domain)
	isAddress := err == nil
	if isAddress || !strings.Contains(domain, ".") || strings.ContainsAny(domain, "*_") {
		return "must be one domain name without * or _, such as www.example.com"
	}
	return inventory.Checks["host"](domain)
}

// datastore matches the images, programs and add-ons of databases and queues.
var datastore = lazyregexp.New(`postgres|postgis|pgvector|timescale|mysql|mariadb|mssql|azure-sql|` +
	`mongo|redis|valkey|kafka|opensearch|elasticsearch`)

// fixForService says how to replace a service that is not the application.
func fixForService(image string) string {
	if datastore.MatchString(image) {
		return fixDatabase
	}
	return fixService
}

// addVolumes takes Docker's mounts, as [SOURCE:]TARGET[:OPTIONS] or as mappings. Those of source code and configuration hold no data.
func (r *reader) addVolumes(mounts *node) {
	for _, mount := range mounts.list() {
		source, target, isReadOnly := parseMount(mount)
		isSource := strings.HasPrefix(source, ".") && path.Join(path.Dir(r.Files[0]), source) == path.Clean(r.Build.Context)
		isConfiguration := strings.HasPrefix(target, "/etc/") || path.Base(target) == ".env"
		switch {
		case isSource:
			r.Notes.Add("source code is mounted for development, so check that the commands and variables suit production", "the mount at "+target)
		case isReadOnly, isConfiguration:
			r.Notes.Add(fixFiles, "the mount at "+target)
		default:
			r.Volumes = append(r.Volumes, target)
		}
		mount.ignore()
	}
}

func parseMount(mount *node) (source, target string, isReadOnly bool) {
	if mount.isMapping() {
		return mount.at("source").peek(), mount.at("target").peek(), mount.at("read_only").peek() == "true"
	}
	source, rest, hasSource := strings.Cut(mount.peek(), ":")
	if !hasSource {
		return "", source, false
	}
	target, options, _ := strings.Cut(rest, ":")
	return source, target, slices.Contains(strings.Split(options, ","), "ro")
}
