package inventory

import "testing"

func TestHostHeader(t *testing.T) {
	for host, want := range map[string]bool{
		"a.test": true, "a.test:8080": true, "10.0.0.1:80": true, "[::1]": true, "[::1]:80": true,
		"::1": false, "a.test:": false, "a.test:0": false, "a.test:65536": false, ":80": false, "[a.test]:80": false, "[fe80::1%a b]:80": false,
		"http://a.test": false, "a b:80": false,
	} {
		if got := IsHostHeader(host); got != want {
			t.Errorf("%q: got %t, want %t", host, got, want)
		}
	}
}
