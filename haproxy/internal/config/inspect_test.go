package config

import (
	"testing"
)

func TestClientAddresses(t *testing.T) {
	for file, want := range map[string]string{
		"frontend a\n bind *:80\n bind :443 ssl crt x\nfrontend stats\n bind 127.0.0.1:8404": "0.0.0.0:443 0.0.0.0:80",
		"listen a\n bind :::80":                                       "0.0.0.0:80 [::]:80",
		"frontend a\n bind 10.0.0.5:80,ipv6@:80 v6only":               "10.0.0.5:80 [::]:80",
		"frontend a\n bind [2001:db8::1]:80\n bind unix@/run/a":       "[2001:db8::1]:80",
		"frontend a\n bind 127.0.0.1:8080\npeers p\n bind 10.0.0.5:1": "",
		"frontend a\n bind *:80\n bind ${ADDRESS}:80":                 "",
	} {
		if got := InspectFile([]byte(file)).Binds; got != want {
			t.Errorf("%q: got %q, want %q", file, got, want)
		}
	}
}
