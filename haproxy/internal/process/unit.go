package process

import (
	"os"
	"regexp"
	"strings"
)

// unitFiles are where HAProxy's unit may be: the first that is there counts.
var unitFiles = []string{
	"/etc/systemd/system/haproxy.service", "/usr/lib/systemd/system/haproxy.service", "/lib/systemd/system/haproxy.service",
}

// UnitConfigFiles returns what HAProxy's unit has it load after the configuration file, such as the folder /etc/haproxy/conf.d
// of Debian's unit for 3.4.
func UnitConfigFiles() []string {
	for _, name := range unitFiles {
		if unit, err := os.ReadFile(name); err == nil {
			return filesBeside(string(unit))
		}
	}
	return nil
}

var (
	execStart   = regexp.MustCompile(`(?m)^ExecStart=(.+)$`)
	fileOptions = regexp.MustCompile(`\s-f\s+(\S+)`)
)

func filesBeside(unit string) (files []string) {
	start := execStart.FindString(unit)
	for i, option := range fileOptions.FindAllStringSubmatch(start, -1) {
		name := option[1]
		if variable, ok := strings.CutPrefix(name, "$"); ok {
			set := regexp.MustCompile(`(?m)^Environment=.*\b` + regexp.QuoteMeta(strings.Trim(variable, "{}")) + `=([^"\s]+)`)
			value := set.FindStringSubmatch(unit)
			if value == nil {
				continue
			}
			name = value[1]
		}
		if i > 0 {
			files = append(files, name)
		}
	}
	return files
}
