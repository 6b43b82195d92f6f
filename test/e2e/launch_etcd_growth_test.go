package e2e

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/digitalocean/godo"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/doproxy/doproxy/cloud/dosim"
)

const (
	// fastRetention stands for an hour, both in etcd's retention and in the rate of writes.
	fastRetention = 10 * time.Second
	// samplesPerSecond is about how many bytes the nodes write for one autoscaled pool.
	samplesPerSecond = 1000
)

// TestLaunchedEtcdGrowth writes half a day of an autoscaled pool's samples to a launched etcd, 360 times as fast.
//
//test:schedule alone (its machines would starve the clusters of other tests)
//test:tier release
//test:part etcd
func TestLaunchedEtcdGrowth(t *testing.T) {
	s := newEtcdSite(t)
	s.launch()
	for _, d := range s.balancers() {
		s.shell(d.ID, "sed -i s/RETENTION=1h/RETENTION="+fastRetention.String()+"/ /etc/systemd/system/doproxy-etcd.service && "+
			"systemctl daemon-reload && systemctl restart doproxy-etcd")
		s.awaitShell(d.ID, "etcdctl endpoint health --cluster")
	}
	d := s.balancers()[0]
	etcd := s.dialEtcd(d)

	for hour := 1; hour <= 12; hour++ {
		writeHourOfSamples(t, etcd)
		status, err := etcd.Status(t.Context(), etcd.Endpoints()[0])
		if err != nil {
			t.Fatal(err)
		}
		memory := s.residentMiB(d, "etcd")
		t.Logf("hour %2d: database %.1f MiB; resident: etcd %d MiB, agent %d MiB, HAProxy %d MiB",
			hour, float64(status.DbSize)/(1<<20), memory, s.residentMiB(d, "doproxy"), s.residentMiB(d, "haproxy"))

		// etcd keeps up to two periods of history, in pages that are partly empty.
		if limit := int64(5 * 3600 * samplesPerSecond); status.DbSize > limit {
			t.Fatalf("got a database of %d bytes, want at most %d", status.DbSize, limit)
		}
		if memory > 256 {
			t.Fatalf("got %d MiB of memory for etcd, want at most 256", memory)
		}
	}
}

func writeHourOfSamples(t *testing.T, etcd *clientv3.Client) {
	const batch = 36
	ticker := time.NewTicker(fastRetention * batch / 3600)
	defer ticker.Stop()

	for range 3600 / batch {
		<-ticker.C
		eventually(t, "the samples are written", func() error {
			var writes errgroup.Group
			for i := range batch {
				writes.Go(func() error {
					_, err := etcd.Put(t.Context(), "/samples/"+strconv.Itoa(i%3), strings.Repeat("x", samplesPerSecond))
					return err
				})
			}
			return writes.Wait()
		})
	}
}

func (s *etcdSite) residentMiB(d dosim.DropletView, process string) int {
	size, err := strconv.Atoi(s.shell(d.ID, "ps -o rss= -C "+process+` | awk '{sum += $1} END {printf "%d", sum / 1024}'`))
	if err != nil {
		s.t.Fatal(err)
	}
	return size
}

// dialEtcd admits the hub to etcd's port, and connects with the agent's certificate.
func (s *etcdSite) dialEtcd(d dosim.DropletView) *clientv3.Client {
	s.admitHubToEtcd()
	read := func(name string) []byte { return []byte(s.shell(d.ID, "cat /etc/doproxy-etcd/"+name)) }
	certificate, err := tls.X509KeyPair(read("client.crt"), read("client.key"))
	if err != nil {
		s.t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(read("ca.crt"))

	dial := func(ctx context.Context, address string) (net.Conn, error) { return s.hub.Dial(ctx, "tcp", address) }
	etcd, err := clientv3.New(clientv3.Config{
		Endpoints:   []string{"https://" + d.Address + ":2379"},
		TLS:         &tls.Config{Certificates: []tls.Certificate{certificate}, RootCAs: roots},
		DialOptions: []grpc.DialOption{grpc.WithContextDialer(dial)},
	})
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { etcd.Close() })
	return etcd
}

func (s *etcdSite) admitHubToEtcd() {
	_, _, err := s.cloud.API.Firewalls.Create(s.t.Context(), &godo.FirewallRequest{
		Name: "writer", Tags: []string{"doproxy-lb:doproxy"},
		InboundRules: []godo.InboundRule{{Protocol: "tcp", PortRange: "2379", Sources: &godo.Sources{Addresses: []string{"198.18.0.0/24"}}}},
	})
	if err != nil {
		s.t.Fatal(err)
	}
}
