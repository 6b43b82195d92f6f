package setup

import "testing"

func TestNextCommandKeepsSharedFlags(t *testing.T) {
	o := options{
		file: "my site.yml", node: "lb-1", address: "10.0.0.1", tokenFile: "/root/token",
		api: true, yes: true, force: true, reservedOnly: true, reservedIPv6: []string{"2001:db8::1"},
	}
	for store, want := range map[string]string{
		"etcd": "doproxy setup --reserved-ipv6 2001:db8::1 --reserved-only --api --token-file /root/token 'my site.yml'",
		"raft": "doproxy setup --reserved-ipv6 2001:db8::1 --reserved-only --join",
	} {
		if got := o.nextCommand(store); got != want {
			t.Errorf("%s: got %q, want %q", store, got, want)
		}
	}
}
