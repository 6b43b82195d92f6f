package transcript

import (
	"context"
	"errors"
	"html"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/ui/web"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// emptyCluster describes one load balancer without pools.
func emptyCluster() agenttest.Options {
	o := options(func(file *config.File) { file.Pools = nil })
	o.Nodes = 1
	return o
}

func onCluster(t *testing.T, o agenttest.Options, test func(*shell)) {
	t.Helper()
	agenttest.Run(t, o, func(c *agenttest.Cluster) { test(&shell{Cluster: c, name: "test", width: 200}) })
}

func (s *shell) apply(yaml string) {
	s.T().Helper()
	file := s.poolFile("")
	s.write(file, yaml)
	s.Doproxy("apply", "-f", file)
}

var htmlTag = regexp.MustCompile(`<[^>]*>`)

// read returns the text that a command shows, or a page of the web UI if source is a path.
func (s *shell) read(source string) string {
	if !strings.HasPrefix(source, "/") {
		screen, _ := s.run(source)
		return screen
	}

	mux, conn := http.NewServeMux(), s.Leader().Connect()
	logIn := func(*http.Request, string) (grpc.ClientConnInterface, error) { return conn, nil }
	web.New(web.Options{LogIn: logIn, Logger: slog.New(slog.DiscardHandler)}).Register(mux)
	send := func(r *http.Request) *httptest.ResponseRecorder {
		r.Host, r.RemoteAddr = "127.0.0.1:7476", "127.0.0.1:5"
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		w := httptest.NewRecorder()
		mux.ServeHTTP(w, r)
		return w
	}
	cookie := send(httptest.NewRequest(http.MethodPost, "/login", strings.NewReader("token=any"))).Result().Cookies()[0]
	r := httptest.NewRequest(http.MethodGet, cookie.Path+source, nil)
	r.AddCookie(cookie)
	return html.UnescapeString(htmlTag.ReplaceAllString(send(r).Body.String(), ""))
}

func (s *shell) shows(source string, parts ...string) {
	s.T().Helper()
	got := s.read(source)
	for _, want := range parts {
		if !strings.Contains(got, want) {
			s.T().Errorf("%s: want %q, got:\n%s", source, want, got)
		}
	}
}

func (s *shell) omits(source, part string) {
	s.T().Helper()
	if got := s.read(source); strings.Contains(got, part) {
		s.T().Errorf("%s: want no %q, got:\n%s", source, part, got)
	}
}

func TestViewsGiveURLAndMissingRecord(t *testing.T) {
	var hasRecord atomic.Bool
	o := emptyCluster()
	o.Locate = func(_ context.Context, name string) error {
		if name == "shop.example.com" && !hasRecord.Load() {
			return errors.New("it has no A or AAAA record")
		}
		return nil
	}
	onCluster(t, o, func(s *shell) {
		s.apply("ingress: {reserved_ips: [127.64.252.1], https: {directory: 'https://" + testCA + "/directory'}}\n" +
			"pools:\n- {name: shop, " + shop + "}\n- {name: blog, " + strings.ReplaceAll(shop, "shop", "blog") + "}\n")
		const url, record = "https://shop.example.com/", "shop.example.com needs the record A 127.64.252.1"
		sources := []string{"doproxy status", "doproxy status shop", "doproxy deploy shop ghcr.io/acme/shop:v2", "/pools/shop"}
		for _, source := range sources {
			s.shows(source, url, record)
		}
		s.shows("doproxy status -o plain", "url: shop: "+url, "dns-missing: "+record)
		s.omits("doproxy status blog", "needs the record")

		hasRecord.Store(true)
		s.Await("the certificates are served", func() error { return checkServed(s.Cluster) })
		for _, source := range sources {
			s.omits(source, "needs the record")
		}
		s.shows("doproxy status", url, "https://blog.example.com/")
	})
}

func TestAppLogOutlivesFailedRelease(t *testing.T) {
	const line = "KeyError: 'DATABASE_URL'"
	crash := dosim.ContainerBehaviour{ExitCode: 1, Log: line}
	for name, fail := range map[string]func(*shell){
		"first release": func(s *shell) {
			s.SetContainer("shop:v1", crash)
			s.Try("apply", "-f", s.poolFile(shop))
		},
		"migration": func(s *shell) {
			s.SetContainer("shop:v1", dosim.ContainerBehaviour{ReleaseExitCode: 1, ReleaseLog: line})
			s.Try("apply", "-f", s.poolFile(strings.Replace(shop, "shop:v1", "shop:v1, release_command: [migrate]", 1)))
		},
		"later release": func(s *shell) {
			s.SetContainer("shop:v2", crash)
			s.Doproxy("apply", "-f", s.poolFile(shop))
			s.Try("deploy", "shop", "ghcr.io/acme/shop:v2")
		},
	} {
		t.Run(name, func(t *testing.T) {
			onCluster(t, emptyCluster(), func(s *shell) {
				fail(s)
				s.Await("the failed droplets are gone", func() error { return checkAllServing(s.State()) })
				s.Doproxy("pause", "shop")

				for _, source := range []string{"doproxy logs shop --app", "doproxy logs --app -o json", "/pools/shop/logs"} {
					s.shows(source, line)
					s.omits(source, "any output yet")
				}
				s.shows("doproxy status shop", "doproxy logs shop --app")
				s.omits("doproxy logs shop --app --lines 0", line)
				if got, _, _ := s.Try("logs", "shop", "--app"); strings.Contains(got, line) {
					s.T().Errorf("a pipe gets:\n%s\nwant only lines with a time and a droplet", got)
				}

				s.Doproxy("resume", "shop")
				s.Doproxy("deploy", "shop", "ghcr.io/acme/shop:v3")
				s.omits("doproxy logs shop --app", line)
			})
		})
	}
}

func TestAppLogNamesTheReleaseOfKeptDroplets(t *testing.T) {
	onCluster(t, emptyCluster(), func(s *shell) {
		s.SetContainer("shop:v1", dosim.ContainerBehaviour{Log: "this is v1"})
		s.Doproxy("apply", "-f", s.poolFile(shop))
		s.Doproxy("deploy", "shop", "ghcr.io/acme/shop:v2")

		for _, source := range []string{"doproxy logs shop --app", "/pools/shop/logs"} {
			s.shows(source, "shop-0 (release 1) this is v1")
		}
	})
}

func TestAppLogAfterRollbackToTemplateWithoutContainer(t *testing.T) {
	onDemo(t, 200, func(s *shell) {
		s.shows("doproxy deploy web $DEMO_REGISTRY/app:broken", "rolled back")
		s.shows("doproxy logs web --app", "ERROR: relation users does not exist")
	})
}

func checkAllServing(state *inventory.State) error {
	for d := range state.Droplets.Values() {
		if d.Phase != inventory.Serving {
			return errors.New(d.Name + " is " + string(d.Phase))
		}
	}
	return nil
}

func TestMonthlyPriceCoversWhatKeepsRunning(t *testing.T) {
	o := emptyCluster()
	o.Nodes, o.Launched = 3, true
	onCluster(t, o, func(s *shell) {
		s.Doproxy("apply", "-f", s.poolFile(shop))
		s.shows("/", "$12 a month, without the load balancers")
		s.apply("load_balancers: {count: 3}\n")

		const total = "$30 a month, including $18 for the load balancers"
		s.Doproxy("deploy", "shop", "ghcr.io/acme/shop:v2", "--no-wait")
		time.Sleep(10 * time.Second)
		s.shows("/pools/shop", "$0.0357 an hour", "$12 a month")
		if got, want := s.Doproxy("droplet", "list", "-o", "table"), "4 droplets: $0.0357 an hour, about $12 a month"; !strings.Contains(got, want) {
			s.T().Errorf("droplet list: want %q, got:\n%s", want, got)
		}

		s.Doproxy("rollout", "status", "shop", "--follow")
		s.shows("/pools/shop", "keeps 2 droplets", "$12 a month")
		s.shows("/pools", "$12")
		s.shows("/", total)
		s.shows("doproxy status", total)
		s.shows("doproxy status --verbose", total)
		s.shows("doproxy scale shop 3 --dry-run", "+$6.00 a month")
		s.shows("doproxy status -o json", `"cost_hourly_micros": 35720`)

		s.Doproxy("apply", "--no-wait", "-f", s.poolFile(strings.Replace(shop, "template: {", "template: {size: s-2vcpu-4gb, ", 1)))
		s.shows("/pools/shop", "$48 a month")
	})
}

func TestAccessLogNamesDropletsThatHaveLeft(t *testing.T) {
	onCluster(t, emptyCluster(), func(s *shell) {
		s.Doproxy("apply", "-f", s.poolFile(shop))
		for range 2 {
			if err := s.Request(s.Leader(), "shop"); err != nil {
				s.T().Fatal(err)
			}
		}
		s.Doproxy("deploy", "shop", "ghcr.io/acme/shop:v2")
		s.shows("doproxy logs", " shop-0 ", " shop-1 ")

		s.Await("the kept droplets are gone", func() error { return checkAllServing(s.State()) })
		s.shows("doproxy logs", " shop-0 ", " shop-1 ")
		s.shows("doproxy logs --droplet shop-0", " shop-0 200 ")
	})
}
