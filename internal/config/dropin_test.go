package config

import (
	"io/fs"
	"os"
	"strings"
	"testing"
)

// TestDropIn: the agent writes the file that HAProxy loads by the drop-in of deploy/. With a former drop-in, which names
// none, doproxy.yml says which it is.
func TestDropIn(t *testing.T) {
	dropIn, err := os.ReadFile("../../deploy/haproxy-override.conf")
	if err != nil {
		t.Fatal(err)
	}
	const own, packaged = "/etc/haproxy/doproxy.cfg", "/etc/haproxy/haproxy.cfg"
	for _, c := range []struct{ name, dropIn, defaults, text, want, warning string }{
		{"none", "", "CONFIG=/srv/other.cfg\n", "", packaged, ""},
		{"former", "[Service]\nEnvironment=\"EXTRAOPTS=-S /run/m.sock\"\n", "", "", packaged, ""},
		{"present", string(dropIn), "#CONFIG=\"/srv/other.cfg\"\n", "", own, ""},
		{"defaults go before", string(dropIn), "CONFIG=\"/srv/other.cfg\"\n", "", "/srv/other.cfg", ""},
		{"key of its own", string(dropIn), "", "haproxy: {config_file: " + packaged + "}\n", own, "haproxy.config_file"},
		{"DOProxy's keys", string(dropIn), "", "haproxy_cfg_file: haproxy.cfg\nhaproxy_cfg_path: /etc/haproxy\n", own, "haproxy_cfg_file"},
		{"managed", string(dropIn), "", "haproxy: {mode: managed}\n", "/var/lib/doproxy/haproxy.cfg", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := testWorld(nil)
			w.read = func(name string) ([]byte, error) {
				text := map[string]string{haproxyDropIn: c.dropIn, haproxyDefaults: c.defaults}[name]
				if text == "" {
					return nil, fs.ErrNotExist
				}
				return []byte(text), nil
			}
			cfg := mustParse(t, c.text, w)
			warned := strings.Join(cfg.Warnings, "\n")
			if cfg.HAProxy.ConfigFile != c.want || c.warning == "" && strings.Contains(warned, "HAProxy loads") ||
				c.warning != "" && !strings.Contains(warned, c.warning+": ") {
				t.Errorf("got %s, warnings %q", cfg.HAProxy.ConfigFile, warned)
			}
		})
	}
}

// TestUnreadableDropIn: an agent that may not read it would write a file that HAProxy does not load.
func TestUnreadableDropIn(t *testing.T) {
	w := testWorld(nil)
	w.read = func(string) ([]byte, error) { return nil, fs.ErrPermission }
	_, err := parse("doproxy.yml", []byte(""), w)
	if err == nil || !strings.Contains(err.Error(), "chmod a+r") {
		t.Errorf("got %v", err)
	}
}
