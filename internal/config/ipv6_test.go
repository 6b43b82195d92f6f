package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestDefaultBindsIncludeIPv6(t *testing.T) {
	const (
		interfaces = "00000000000000000000000000000001 01 80 10 80       lo\n"
		listener   = "   0: 00000000000000000000000000000000:0050 00000000000000000000000000000000:0000 0A\n"
		ipv4, both = "[{*:80 }] [*:443]", "[{*:80 } {[::]:80 }] [*:443 [::]:443]"
	)
	for name, test := range map[string]struct {
		haproxy, template string
		machine           map[string]string
		want, warning     string
	}{
		"defaults":               {want: both},
		"no IPv6":                {machine: map[string]string{"/proc/net/if_inet6": ""}, want: ipv4},
		"explicit IPv4":          {haproxy: "bind: '*:80'", want: ipv4},
		"explicit IPv4 for TLS":  {haproxy: "bind_tls: '*:443'", want: ipv4},
		"explicit with IPv6":     {haproxy: "bind: ['*:80', '[::]:80']", want: both},
		"no TLS":                 {haproxy: "bind_tls: []", want: "[{*:80 } {[::]:80 }] []"},
		"a template":             {haproxy: "template: own.tmpl", template: "bind {{ .Address }} # not [::]:80\n", want: both},
		"a template binds IPv6":  {haproxy: "template: own.tmpl", template: "    bind :::80 v6only\n", want: ipv4},
		"another program has it": {machine: map[string]string{"/proc/net/tcp6": listener}, want: ipv4, warning: "is listening on [::]:80"},
		"HAProxy has it": {
			machine: map[string]string{"/proc/net/tcp6": listener, "/etc/haproxy/haproxy.cfg": "frontend doproxy\n bind [::]:80\n"}, want: both,
		},
	} {
		w := testWorld(map[string]string{"own.tmpl": test.template})
		read := w.read
		w.read = func(path string) ([]byte, error) {
			if text, ok := test.machine[path]; ok {
				return []byte(text), nil
			}
			if path == "/proc/net/if_inet6" {
				return []byte(interfaces), nil
			}
			return read(path)
		}
		c := mustParse(t, "haproxy: {"+test.haproxy+"}\n", w)
		got, warnings := fmt.Sprint(c.HAProxy.Binds, c.HAProxy.TLSAddresses), fmt.Sprint(c.Warnings)
		if got != test.want || !strings.Contains(warnings, test.warning) || test.warning == "" && len(c.Warnings) > 0 {
			t.Errorf("%s: got %s with warnings %s, want %s", name, got, warnings, test.want)
		}
	}
}
