package server_test

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func (s *shop) read() *pb.Pool {
	return must(s.nodes[0].pools.GetPool(s.test.Context(), &pb.GetPoolRequest{Name: "pools/web"}))
}

// TestReadChangeWrite changes a pool as an infrastructure-as-code provider does.
func TestReadChangeWrite(t *testing.T) {
	for name, write := range map[string]func(s *shop, pool string){
		"Apply":      func(s *shop, pool string) { s.do("Apply", `{"pool": `+pool+`}`) },
		"UpdatePool": func(s *shop, pool string) { s.do("UpdatePool", `{"pool": `+pool+`}`) },
		"PATCH":      func(s *shop, pool string) { s.web.want(200, "", "PATCH /v1/pools/web", pool) },
	} {
		t.Run(name+" of the port", func(t *testing.T) {
			s := newShop(t)
			pool := s.read()
			pool.Template.Container.Port = 9090
			write(s, protojson.Format(pool))
			if got := s.pool("web").Backend.Port; got != 9090 {
				t.Errorf("backend.port is %d, want 9090", got)
			}
		})
		t.Run(name+" of the image after a deploy", func(t *testing.T) {
			s := newShop(t)
			s.do("Apply", deployOf("v2", ""))
			pool := s.read()
			pool.Template.Container.Image = "shop:v1"
			write(s, protojson.Format(pool))
			if got := s.pool("web").Template.Container.Image; got != "shop:v1" {
				t.Errorf("the image is %s, want shop:v1", got)
			}
		})
	}
}

func TestPatchOfAPort(t *testing.T) {
	s := newShop(t)
	s.web.want(400, "differs from template.container.port", "PATCH /v1/pools/web", `{"backend": {"port": 9090}}`)
	s.web.want(200, "9090", "PATCH /v1/pools/web", `{"template": {"container": {"port": 9090}}}`)
}

func TestIgnoredInputGetsAWarning(t *testing.T) {
	s := newShop(t)
	changed := func(change func(*pb.Pool)) string {
		pool := s.read()
		change(pool)
		return fmt.Sprintf(`"pool": %s`, protojson.Format(pool))
	}
	const deploy = `"deploy": true, "pool": {"name": "pools/web", "max": 3,
		"template": {"container": {"image": "shop:v2", "env": {"A": "2"}}}}`
	for _, tc := range []struct{ fields, want string }{
		{deploy, "a deploy ignores max, template.container.env"},
		{changed(func(p *pb.Pool) { p.Etag = "old" }), "is stale, and Apply ignores it"},
		{`"settings": {"etag": "old"}`, "is stale, and Apply ignores it"},
		{changed(func(p *pb.Pool) { p.Backend.Port = 9090 }), "9090 is ignored"},
	} {
		if got := s.do("Apply", `{"validateOnly": true, `+tc.fields+`}`); !strings.Contains(got, tc.want) {
			t.Errorf("got %s, want the warning %q", got, tc.want)
		}
	}
	for _, request := range []string{"{" + changed(func(*pb.Pool) {}) + "}", deployOf("v2", "")} {
		if got := s.do("Apply", request); strings.Contains(got, "ignore") {
			t.Errorf("got %s, want no warning of ignored input", got)
		}
	}
}
