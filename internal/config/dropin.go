package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

// haproxyDropIn is where an operator puts deploy/haproxy-override.conf, whose variable CONFIG is the file that HAProxy loads.
const haproxyDropIn = "/etc/systemd/system/haproxy.service.d/doproxy.conf"

// haproxyDefaults is read by HAProxy's packaged unit: what it sets goes before the drop-in.
const haproxyDefaults = "/etc/default/haproxy"

var configVariable = lazyregexp.New(`(?m)^(?:Environment=)?"?CONFIG=["']?(/[^"'\s]+)`)

// DropInFile returns the file that haproxy.service loads by doproxy's drop-in; empty if that leaves it to the package, as
// former ones do, and without a drop-in.
func DropInFile() (string, error) { return dropInFile(os.ReadFile) }

func dropInFile(read func(string) ([]byte, error)) (file string, err error) {
	for _, name := range []string{haproxyDropIn, haproxyDefaults} {
		text, err := read(name)
		if errors.Is(err, fs.ErrPermission) {
			return "", fmt.Errorf("cannot read %s, which sets HAProxy's configuration file: run chmod a+r on it", name)
		}
		all := configVariable.FindAllSubmatch(text, -1)
		switch {
		case err == nil && len(all) > 0:
			file = string(all[len(all)-1][1])
		case name == haproxyDropIn:
			return "", nil
		}
	}
	return file, nil
}
