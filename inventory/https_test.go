package inventory

import (
	"bytes"
	"strings"
	"testing"
)

func TestKeysOfCertificatesAreEncrypted(t *testing.T) {
	secret, key := bytes.Repeat([]byte{7}, SecretSize), []byte("a key")
	encrypted, err := EncryptKey(secret, key, "www.example.com")
	if err != nil || bytes.Contains(encrypted, key) {
		t.Fatalf("%q, %v", encrypted, err)
	}
	if got, err := DecryptKey(secret, encrypted, "www.example.com"); err != nil || !bytes.Equal(got, key) {
		t.Errorf("%q, %v", got, err)
	}
	if _, err := DecryptKey(secret, encrypted, "api.example.com"); err == nil {
		t.Error("the key of one name was taken for another's")
	}
	if _, err := DecryptKey(bytes.Repeat([]byte{8}, SecretSize), encrypted, "www.example.com"); err == nil {
		t.Error("another secret opened it")
	}
}

func TestCoversHost(t *testing.T) {
	for _, c := range []struct {
		name, host string
		want       bool
	}{
		{"www.example.com", "www.example.com", true},
		{"www.example.com", "example.com", false},
		{"*.example.com", "www.example.com", true},
		{"*.example.com", "a.www.example.com", false},
		{"*.example.com", "example.com", false},
		{"*.example.com", "*.example.com", true},
		{"*.example.com", "*.www.example.com", false},
	} {
		if got := CoversHost(c.name, c.host); got != c.want {
			t.Errorf("%s covers %s: %t", c.name, c.host, got)
		}
	}
}

func TestWildcardOf(t *testing.T) {
	for _, c := range []struct {
		host, wildcard string
		isCovered      bool
	}{
		{"www.example.com", "*.example.com", true},
		{"a.www.example.com", "*.www.example.com", true},
		{"www.Example.com", "*.Example.com", true},
		{"www.example.com.", "*.example.com.", true},
		{"www.example.com:443", "*.example.com:443", true},
		{".example.com", "*.example.com", true},
		{"*a.example.com", "*.example.com", false},
		{"localhost.", "*.", false},
		{"*.example.com", "", false},
		{"localhost", "", false},
	} {
		if got := WildcardOf(c.host); got != c.wildcard {
			t.Errorf("WildcardOf(%q) = %q, want %q", c.host, got, c.wildcard)
		}
		if got := CoversHost(c.wildcard, c.host); got != c.isCovered {
			t.Errorf("CoversHost(%q, %q) = %t, want %t", c.wildcard, c.host, got, c.isCovered)
		}
	}
}

func TestSiteNames(t *testing.T) {
	pools := MapOf(map[string]*Pool{
		"web": {PoolSpec: PoolSpec{Backend: Backend{Hosts: []string{"www.example.com", "*.shop.example.com", "localhost"}}}},
		"api": {PoolSpec: PoolSpec{Backend: Backend{Hosts: []string{"WWW.example.com.", "a.shop.example.com"}}}},
		"all": {},
	})
	for _, c := range []struct {
		name  string
		https *HTTPS
		want  string
	}{
		{"no HTTPS", nil, ""},
		{"hosts of the pools", &HTTPS{}, "*.shop.example.com a.shop.example.com www.example.com"},
		{"names of the settings", &HTTPS{Names: []string{"Intranet", "*"}}, "intranet"},
	} {
		s := &State{Pools: pools, Settings: &Settings{Ingress: Ingress{HTTPS: c.https}}}
		if got := strings.Join(s.SiteNames(), " "); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
	names := []string{"*.example.com", "example.com"}
	if CoveringName(names, "www.example.com") != "*.example.com" || CoveringName(names, "example.com")+CoveringName(names, "*.example.com") != "" {
		t.Error("what a star covers")
	}
}
