package releases_test

import (
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"github.com/doproxy/doproxy/internal/container/registry/registrysim"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const (
	anyClient   = `access: [{allow: [0.0.0.0/0, "::/0"]}]`
	aliceLogin  = `access: [{basic_auth: {alice: "$2y$05$lwyqtatRpuzvTXa2BAukr.JUmvc6Xi57y.f6AdXDCN0vMHfqGbnKO"}}]`
	shopsHost   = "hosts: [shop.example.com]"
	sqliteInEnv = "env: {DATABASE_URL: 'sqlite3:/data/app.sqlite3'}"
)

// shopFile returns a file with the pool shop, which has further keys of its own, of its backend and of its container.
func shopFile(keys, backend, container string) string {
	return "pools: [{name: shop, backend: {" + backend + "}, template: {container: {image: 'shop:v1', port: 8080, " + container + "}}, " +
		keys + "}]\n"
}

// risks are files that a cluster rejects when it first gets them.
var risks = map[string]struct {
	file, fix string
	accepted  []string
	volumes   []string
	// warning is what status says of a pool that runs that way, if it can know.
	warning string
}{
	"volume": {
		file: shopFile("min: 1", shopsHost, ""), volumes: []string{"/data", "/tmp"}, fix: "ephemeral_data: true",
		accepted: []string{shopFile("min: 1, ephemeral_data: true", shopsHost, "")}, warning: `VOLUME "/data" is not kept`,
	},
	"SQLite": {
		file: shopFile("min: 1", shopsHost, sqliteInEnv), fix: "ephemeral_data: true",
		accepted: []string{shopFile("min: 1, ephemeral_data: true", shopsHost, sqliteInEnv)}, warning: "SQLite database of DATABASE_URL",
	},
	"TCP port": {
		file: shopFile("min: 1", "tcp_port: 6379", ""), fix: anyClient, warning: "port 6379 admits every client",
		accepted: []string{
			shopFile("min: 1", "tcp_port: 6379, "+anyClient, ""), shopFile("min: 1", "tcp_port: 6379, access: [{allow: [10.0.0.0/8]}]", ""),
		},
	},
	"login": {
		file: shopFile("min: 1", shopsHost+", "+aliceLogin, ""), fix: "plain_http: [shop.example.com]", warning: "passwords over plain HTTP",
		accepted: []string{
			shopFile("min: 1", shopsHost+", "+aliceLogin, "") + "ingress: {https: {plain_http: [shop.example.com]}}",
			shopFile("min: 1", shopsHost+", "+aliceLogin, "") + "ingress: {trusted_proxies: [cloudflare]}",
			shopFile("min: 1", shopsHost+", https_only: true, "+aliceLogin, ""),
		},
	},
	"login before its certificate": {
		file: shopFile("min: 1", shopsHost+", "+aliceLogin, "") + "ingress: {https: {}}", fix: "https_only: true",
		accepted: []string{shopFile("min: 1", shopsHost+", https_only: true, "+aliceLogin, "") + "ingress: {https: {}}"},
	},
	"SQLite in a secret": {
		file: shopFile("min: 1", shopsHost, "secrets: {DB: 'sqlite3:/data/app.sqlite3'}"), fix: "ephemeral_data: true",
		accepted: []string{shopFile("min: 1, ephemeral_data: true", shopsHost, "secrets: {DB: 'sqlite3:/data/app.sqlite3'}")},
	},
	"login on any host": {
		file: shopFile("min: 1", aliceLogin, ""), fix: "plain_http: [HOST]", warning: "passwords over plain HTTP",
		accepted: []string{
			shopFile("min: 1", aliceLogin, "") + "ingress: {https: {plain_http: [203.0.113.7]}}",
		},
	},
	"variable": {
		file: shopFile("min: 1", shopsHost, "env: {DB: plain}, secrets: {DB: original}"), fix: "doproxy secret delete shop DB",
		accepted: []string{shopFile("min: 1", shopsHost, "secrets: {DB: original}")}, warning: "a secret overrides DB",
	},
	"metric": {
		file: shopFile("min: 1, max: 5, autoscaling: {requests_per_second: 2}", shopsHost, ""), fix: "mode: on",
		accepted: []string{
			shopFile("min: 1, max: 5, autoscaling: {mode: on, requests_per_second: 2}", shopsHost, ""),
			shopFile("min: 1, max: 5, autoscaling: {mode: advise, requests_per_second: 2}", shopsHost, ""),
		},
	},
	"size": {
		file: shopFile("", shopsHost, ""), fix: "min: 1",
		accepted: []string{
			shopFile("min: 0", shopsHost, ""), shopFile("desired: 0", shopsHost, ""),
			shopFile("autoscaling: {mode: on, requests_per_second: 2}", shopsHost, ""),
			"{name: shop, members: {addresses: [10.0.0.5]}, backend: {" + shopsHost + "}}",
		},
	},
}

//test:tier core
func TestNewRisksAreRejected(t *testing.T) {
	for name, risk := range risks {
		t.Run(name, func(t *testing.T) {
			runEmpty(t, 1, works, func(s site) {
				s.expect(0, "pool delete web --yes") // it takes any host
				s.Registry.Push("shop:v1", registrysim.Image{Volumes: risk.volumes})

				s.expect(2, "apply --yes --no-wait "+s.file(risk.file), risk.fix)
				if s.State().Pools.Get("shop") != nil {
					s.t.Fatal("the pool was created")
				}
				for _, file := range risk.accepted {
					s.wantNone(s.expect(0, "apply --dry-run "+s.file(file)), "is not kept", "admits every client", "plain HTTP")
				}
			})
		})
	}
}

func TestRunningRisksBlockNothing(t *testing.T) {
	for name, risk := range risks {
		t.Run(name, func(t *testing.T) {
			runEmpty(t, 1, works, func(s site) {
				s.expect(0, "pool delete web --yes")
				s.Registry.Push("shop:v1", registrysim.Image{Volumes: risk.volumes})
				s.Registry.Push("shop:v2", registrysim.Image{Volumes: risk.volumes})
				file := s.file(risk.file)

				s.expect(0, "restore --yes --no-wait "+file)
				s.expect(0, "scale shop 2")
				s.expect(0, "apply "+file)
				s.expect(0, "deploy shop shop:v2")
				s.expect(0, "status", risk.warning)
				s.expect(0, "rollback shop --yes")
				s.expect(0, "apply --dry-run "+file)

				for _, d := range s.ExistingDroplets() {
					if d.Name == s.servers()[0] {
						s.check(s.DeleteDroplet(d.ID))
					}
				}
				s.AwaitServing("shop", 2)
			})
		})
	}
}

func TestRebuiltPoolIsNotNew(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		s.ChangePool("shop", func(p *inventory.Pool, _ []*inventory.Droplet) { p.Stopped = p.Created }) // as a rebuild leaves it
		s.expect(0, "apply --dry-run "+s.file(shopFile("autoscaling: {concurrency: 2}", shopsHost+", "+aliceLogin, "env: {DB: plain}")))
	})
}

func TestScriptsFileStartsEmpty(t *testing.T) {
	runEmpty(t, 1, works, func(s site) {
		s.expect(0, "pool delete web --yes")
		s.expect(0, "apply "+s.file("droplet_options: {hostname_prefix: auto, region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64}"))
	})
}

//test:tier core
func TestRisksOfAnExistingPool(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		applying := func(keys, backend, container string) string {
			return "apply --dry-run " + s.file(shopFile("min: 1, "+keys, backend, container))
		}
		s.expect(2, applying("", shopsHost, "env: {DB: changed}"), "a secret overrides DB")
		s.expect(0, applying("", shopsHost, "env: {DB: original}"), "doproxy secret delete shop DB")
		s.expect(2, applying("", "tcp_port: 6379", ""), "port 6379")
		s.expect(2, applying("", shopsHost+", "+aliceLogin, ""), "plain HTTP")
		s.expect(2, applying("autoscaling: {metrics: [{type: cpu, target: 80}]}", shopsHost, ""), "the metric cpu")
		s.expect(2, applying("", shopsHost, sqliteInEnv), "ephemeral_data: true")

		_, err := pb.NewPoolServiceClient(s.Leader().Connect()).UpdatePool(s.Context(), &pb.UpdatePoolRequest{
			Pool:       &pb.Pool{Name: "pools/shop", Autoscaling: &pb.Autoscaling{RequestsPerSecond: 2}},
			UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"autoscaling"}},
		})
		if status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), "pool.autoscaling.mode") {
			s.t.Errorf("UpdatePool: got %v, want an invalid autoscaling.mode", err)
		}
	})
}

func TestAcceptingLocalDataReplacesNoDroplet(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		before := s.servers()
		s.expect(0, "apply "+s.file("pools:\n"+shop("min: 1, ephemeral_data: true")), "ephemeral_data")
		s.wantList("servers", s.servers(), before...)
	})
}
