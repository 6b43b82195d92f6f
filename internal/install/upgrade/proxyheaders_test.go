package upgrade

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// loggingAgent is an agent that only has an access log.
type loggingAgent struct {
	pb.UnimplementedStatisticsServiceServer

	clients []string
}

func (a *loggingAgent) GetAccessLog(context.Context, *pb.GetAccessLogRequest) (*pb.GetAccessLogResponse, error) {
	var log pb.GetAccessLogResponse
	for _, client := range a.clients {
		log.Entries = append(log.Entries, &pb.AccessLogEntry{Client: client, Method: "GET"})
	}
	return &log, nil
}

// newLoggingHost returns a node whose installed version has so many changed defaults, and whose cluster has a web pool.
func newLoggingHost(t *testing.T, defaults int, ingress string, clients []string) *host {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir, err := os.MkdirTemp("", "dp") // short, for the Unix socket
	check(err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	h := &host{dir: dir, cfg: &config.Config{StateDir: dir, API: config.API{Socket: filepath.Join(dir, "api")}}, progress: func(string) {}}
	check(os.WriteFile(h.file(previousName), fmt.Appendf(nil, "#!/bin/sh\necho '{\"defaults\": %d}'\n", defaults), 0o700))

	c := newStoredCluster()
	c.Settings = &inventory.Settings{Mod: 1}
	check(json.Unmarshal([]byte(ingress), &c.Settings.Ingress))
	check(inventory.NewStateFile(h.cfg.SavedInventoryFile()).Save(c.State))

	listener, err := net.Listen("unix", h.cfg.API.Socket)
	check(err)
	server := grpc.NewServer()
	pb.RegisterStatisticsServiceServer(server, &loggingAgent{clients: clients})
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	return h
}

func TestUpgradeStopsBehindUndeclaredProxy(t *testing.T) {
	from := func(address string, requests int) []string { return slices.Repeat([]string{address}, requests) }
	cloudflare, private, public := from("172.64.0.9", 30), from("10.132.0.9", 30), from("198.51.100.7", 20)
	for name, test := range map[string]struct {
		defaults  int
		ingress   string
		clients   []string
		options   Options
		wantsStop bool
	}{
		"mostly Cloudflare":          {0, `{}`, slices.Concat(cloudflare, public), Options{}, true},
		"mostly private":             {0, `{}`, slices.Concat(private, public, from("127.0.0.1", 100)), Options{}, true},
		"forced":                     {0, `{}`, cloudflare, Options{Force: true}, true},
		"accepted":                   {0, `{}`, cloudflare, Options{StripsProxyHeaders: true}, false},
		"declared":                   {0, `{"trusted_proxies": ["172.64.0.0/13"]}`, cloudflare, Options{}, false},
		"already stripped":           {0, `{"strip_proxy_headers": true}`, cloudflare, Options{}, false},
		"mostly direct":              {0, `{}`, slices.Concat(private, public, public), Options{}, false},
		"a few private requests":     {0, `{}`, private[:3], Options{}, false},
		"no requests":                {0, `{}`, nil, Options{}, false},
		"a version with the default": {len(changedDefaults) - 1, `{}`, cloudflare, Options{}, false},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := newLoggingHost(t, test.defaults, test.ingress, test.clients).checkEffects(t.Context(), test.options)
			if stops := err != nil; stops != test.wantsStop {
				t.Fatalf("got the error %v, want a stop: %t", err, test.wantsStop)
			}
			for _, want := range []string{"ingress.trusted_proxies", "--strip-proxy-headers"} {
				if err != nil && !strings.Contains(err.Error(), want) {
					t.Errorf("got %q, want %s in it", err, want)
				}
			}
		})
	}
}
