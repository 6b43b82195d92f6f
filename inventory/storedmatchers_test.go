package inventory

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
)

// releasedMatchers is a pool as aa59ee90 stores it, without the members that are zero.
const releasedMatchers = `{"name":"web","backend":{
	"routes":[{"path":"/.needs-newer-doproxy/1"},{"path":"/.needs-newer-doproxy/2"},{"path":"/x"}],
	"redirects":[{"path":"/.needs-newer-doproxy/3","to":"/app"}]},
"pending_routes":[{"path":"/.needs-newer-doproxy/4","from":"old"}],
"matchers":{
	"routes":{"/.needs-newer-doproxy/1":{"match":{"methods":["POST"]}},"/.needs-newer-doproxy/2":{"path":"/x","exact":true}},
	"redirects":{"/.needs-newer-doproxy/3":{"path":"/","exact":true,"to":"/app"}},
	"pending_routes":{"/.needs-newer-doproxy/4":{"from":"old","matcher":%q}}}}`

// TestReleasedMatchers reads the placeholders that aa59ee90 stores, and writes the plain form.
func TestReleasedMatchers(t *testing.T) {
	keys, post := KeysOf("test"), Route{Match: &RequestMatch{Methods: []string{"POST"}}}
	want := &Pool{PoolSpec: PoolSpec{Name: "web", Backend: Backend{
		Routes: []Route{post, {Path: "/x", Exact: true}, {Path: "/x"}}, Redirects: []Redirect{{Path: "/", Exact: true, To: "/app"}},
	}}, PendingRoutes: []PendingRoute{{From: "old", Matcher: post.Matchers()[0]}}}
	plain := encode(want)
	if strings.Contains(string(plain), "needs-newer-doproxy") {
		t.Errorf("wrote %s, want no placeholder", plain)
	}

	for form, value := range map[string][]byte{"released": fmt.Appendf(nil, releasedMatchers, post.Matchers()[0]), "plain": plain} {
		got, err := Decode[Pool](keys, KV{Key: keys.Pool("web"), Value: value})
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("the %s form: got %+v, %v, want %+v", form, got, err, want)
		}
	}
}
