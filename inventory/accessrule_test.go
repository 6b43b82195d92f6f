package inventory

import (
	"reflect"
	"strings"
	"testing"
)

func poolWithBackend(backend string) KV {
	return KV{Key: KeysOf("test").Pool("web"), Mod: 1, Value: []byte(`{"name":"web","backend":{` + backend + `}}`)}
}

func TestAccessRuleOfNewerVersionDenies(t *testing.T) {
	for rule, path := range map[string]string{
		`{"deny":["10.0.0.1"],"oidc":{"key":"s3cret"},"path":"/admin"}`: "/admin",
		`{"countries":["NZ"]}`:                                    "",
		`{"path":"/admin","allow":["fastly"]}`:                    "/admin",
		`{"path":"/admin","basic_auth":{"a":"$argon2id$s3cret"}}`: "/admin",
		`{"path":{"regex":"^/a"},"allow":["10.0.0.1"]}`:           "",
		`{"path":"~^/a","allow":["10.0.0.1"]}`:                    "",
	} {
		p, err := Decode[Pool](KeysOf("test"), poolWithBackend(`"access":[`+rule+`]`))
		if err != nil {
			t.Errorf("%s: %v", rule, err)
			continue
		}
		if got := p.Backend.Access[0]; got.Path != path || strings.Join(got.Deny, " ") != "0.0.0.0/0 ::/0" {
			t.Errorf("%s is read as %+v", rule, got)
		}
		if written := string(encode(p)); !strings.Contains(written, rule) {
			t.Errorf("%s is rewritten as %s", rule, written)
		}
		if shown := string(encode(p.WithSecrets(func(_, _ string) string { return "hidden" }))); strings.Contains(shown, "s3cret") {
			t.Errorf("%s is shown as %s", rule, shown)
		}
	}
}

func TestAccessRulesOfQuarantinedPoolApply(t *testing.T) {
	keys, newer := KeysOf("test"), poolWithBackend(`"balance":"newer","access":[{"allow":["10.0.0.1"]}]`)
	first := newDraft(keys, NewState())
	first.put(poolWithBackend(""))
	open := first.done()
	for name, d := range map[string]*draft{"watched": newDraft(keys, open), "listed": newDraft(keys, NewState())} {
		d.put(newer)
		if name == "listed" {
			d.keepGood(open)
		}
		if got := d.Pools.Get("web").Backend; len(d.Unreadable) != 1 || len(got.Access) != 1 || got.Balance != "" {
			t.Errorf("%s: %v, and the pool has %+v", name, d.Unreadable, got)
		}
	}
}

// TestReleasedSHACrypt reads a rule as aa59ee90 stores it, and writes it in the plain form.
func TestReleasedSHACrypt(t *testing.T) {
	const locked = "$2b$04$....................................................."
	hash := "$5$salt$" + strings.Repeat("a", 43)
	p, err := Decode[Pool](KeysOf("test"), poolWithBackend(`"access":[{"basic_auth":{"ann":"`+locked+`"},"sha_crypt":{"ann":"`+hash+`"}}]`))
	if err != nil {
		t.Fatal(err)
	}

	rule, want := p.Backend.Access[0], AccessRule{BasicAuth: map[string]string{"ann": hash}}
	if !reflect.DeepEqual(rule, want) {
		t.Errorf("read %+v, want %+v", rule, want)
	}
	if got, want := string(encode(rule)), `{"basic_auth":{"ann":"`+hash+`"}}`; got != want {
		t.Errorf("wrote %s, want %s", got, want)
	}
}

func TestAccessRuleViolations(t *testing.T) {
	office := []string{"10.0.0.0/8"}
	for field, rule := range map[string]AccessRule{
		"except[0]":       {Allow: office, Except: []string{"/"}},
		"except[1]":       {Allow: office, Path: "/a/b", Except: []string{"/a/b/c", "/a"}},
		"satisfy":         {Allow: office, Deny: office, Satisfy: SatisfyAny},
		"allow_preflight": {Allow: office, AllowPreflight: true},
		"basic_auth.slow": {BasicAuth: map[string]string{"slow": "$6$rounds=5001$salt$" + strings.Repeat("a", 86)}},
		"basic_auth.cut":  {BasicAuth: map[string]string{"cut": "$6$salt$" + strings.Repeat("a", 43)}},
	} {
		if got := Checks.Violations(&rule, nil); len(got) != 1 || got[0].Field != field {
			t.Errorf("%s: %v", field, got)
		}
	}
}
