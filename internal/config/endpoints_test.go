package config

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestWithEtcdEndpoints(t *testing.T) {
	const before = `# The head.
etcd:
  endpoints:
    - https://10.0.0.1:2379
haproxy:
  bind: ["10.19.0.5:80", "[2001:db8:1:2:3:4:5:10]:80", "[2001:db8:1:2:3:4:5:11]:80", "[::1]:80"] # doproxy-node-setup
key_of_a_later_version: 1
`
	got, err := WithEtcdEndpoints([]byte(before), []string{"https://10.0.0.2:2379"})
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(strings.Replace(before, "10.0.0.1", "10.0.0.2", 1), string(got)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}

	for _, text := range []string{"", "node: lb-1", "etcd: [a]", "etcd: {endpoints: a}"} {
		if got, err := WithEtcdEndpoints([]byte(text), nil); err == nil {
			t.Errorf("%q: got %q, want an error", text, got)
		}
	}
}

func TestBackupNamesLaunchedEtcd(t *testing.T) {
	for settings, want := range map[string]bool{"": false, "store: etcd": false, "etcd: {launched_as: shop}": true} {
		if got := HasLaunchedEtcd(settings); got != want {
			t.Errorf("%q: got %t, want %t", settings, got, want)
		}
	}
}
