package e2e

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"github.com/doproxy/doproxy/certificates/certificatestest"
	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/testutil/rerun"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const site = "www.example.com"

// secured is a cluster that gets certificates for names from an authority on this machine.
type secured struct {
	*cluster
	authority *certificatestest.Pebble
}

// startSecured has names lead to all nodes, as records of a round robin do.
func startSecured(t *testing.T, o certificatestest.Options, names ...string) *secured {
	t.Helper()
	return startSecuredWith(t, o, nil, names...)
}

// startSecuredWith is startSecured with arguments of `doproxy dev`.
func startSecuredWith(t *testing.T, o certificatestest.Options, args []string, names ...string) *secured {
	t.Helper()
	o.HTTPPort = dosim.DefaultDropletPort
	authority := certificatestest.Start(t, o)
	s := &secured{start(t, append([]string{"--name-server", authority.DNS}, args...)...), authority}
	var addresses []string
	for _, n := range s.Nodes {
		addresses = append(addresses, hostOf(t, n))
	}
	for _, name := range names {
		authority.SetAddresses(name, addresses...)
	}
	https := &pb.Https{Names: names, Directory: authority.Directory, DirectoryCa: authority.CA}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	_, err := pb.NewClusterServiceClient(s.connect(s.Nodes[0].GRPC)).UpdateSettings(ctx, &pb.UpdateSettingsRequest{
		Settings: &pb.Settings{Ingress: &pb.Ingress{Https: https}}, UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"ingress.https"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func hostOf(t testing.TB, n node) string {
	t.Helper()
	u, err := url.Parse(n.HTTP)
	if err != nil {
		t.Fatal(err)
	}
	return u.Hostname()
}

// certificate is what `doproxy https` says of a name.
func (s *secured) certificate(i int, name string) (*pb.SiteCertificate, error) {
	r := s.run(i, "https", "-o", "json")
	all := &pb.ListSiteCertificatesResponse{}
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal([]byte(r.stdout), all); r.code != 0 || err != nil {
		return nil, fmt.Errorf("exit code %d: %s%w", r.code, r.stderr, err)
	}
	j := slices.IndexFunc(all.GetCertificates(), func(c *pb.SiteCertificate) bool { return c.GetHost() == name })
	if j < 0 {
		return nil, errors.New("it is not listed")
	}
	return all.GetCertificates()[j], nil
}

// served waits until clients of a name are sent to HTTPS, and nodes have its certificate.
func (s *secured) served(i int, name string, nodes int) (c *pb.SiteCertificate) {
	s.t.Helper()
	eventually(s.t, name+" is served by HTTPS", func() (err error) {
		if c, err = s.certificate(i, name); err == nil && (!c.GetServed() || len(c.GetNodes()) < nodes) {
			err = errors.New(protojson.Format(c))
		}
		return err
	})
	return c
}

// client trusts the authority, and finds a node behind every name.
func (s *secured) client(n node) *http.Client {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(s.authority.Roots()))
	return &http.Client{Timeout: 20 * time.Second, Transport: &http.Transport{
		TLSClientConfig:   &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12},
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(hostOf(s.t, n), "8443"))
		},
	}}
}

func fetch(client *http.Client, name string) (ends time.Time, err error) {
	answer, err := client.Get("https://" + name + "/")
	if err != nil {
		return ends, err
	}
	defer answer.Body.Close()
	if _, err = io.Copy(io.Discard, answer.Body); err == nil && answer.StatusCode != http.StatusOK {
		err = errors.New(answer.Status)
	}
	return answer.TLS.PeerCertificates[0].NotAfter, err
}

// TestHTTPSByItself gets a certificate that lives for a minute and has it renewed while clients use it and one node's agent is away.
// A name that the CA rejects is reported as served with the self-signed fallback.
//
//test:tier core
//test:schedule idle
func TestHTTPSByItself(t *testing.T) {
	t.Parallel()
	const rejected = "www.blocked.example"
	s := startSecured(t, certificatestest.Options{
		Validity: 75 * time.Second, Blocked: []string{"blocked.example"}, Environment: []string{"PEBBLE_WFE_NONCEREJECT=20"},
	}, site, rejected)
	s.served(0, site, len(s.Nodes))
	var load sync.WaitGroup
	var sent, failed atomic.Int64
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	first := map[string]time.Time{}
	for _, n := range s.Nodes {
		client := s.client(n)
		ends, err := fetch(client, site)
		if err != nil {
			t.Fatalf("%s: %v", n.Name, err)
		}
		first[n.Name] = ends
		load.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
				sent.Add(1)
				if _, err := fetch(client, site); err != nil {
					failed.Add(1)
					t.Logf("%s: %v", n.Name, err)
				}
			}
		})
	}
	status, err := s.status(0)
	if err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(s.Nodes, func(n node) bool { return "nodes/"+n.Name != status.Leader })
	away := s.Nodes[i]
	kill(t, away.PID, syscall.SIGSTOP)
	defer func() { _ = syscall.Kill(away.PID, syscall.SIGCONT) }()
	isRenewed := func(n node) error {
		ends, err := fetch(s.client(n), site)
		if err == nil && !ends.After(first[n.Name]) {
			err = errors.New("it shows its first certificate")
		}
		return err
	}
	for _, n := range s.Nodes {
		if n.Name != away.Name {
			eventually(t, n.Name+" shows the next certificate", func() error { return isRenewed(n) })
		}
	}
	kill(t, away.PID, syscall.SIGCONT)
	eventually(t, "the node that was away shows it too", func() error { return isRenewed(away) })
	stop()
	load.Wait()
	s.shows(0, "the name without a certificate is reported, and no other", func(status *pb.GetStatusResponse) error {
		var hosts []string
		for _, c := range status.GetConditions() {
			if c.GetType() == string(condition.HTTPSSelfSigned) && c.GetFix() != "" {
				hosts = append(hosts, c.GetParameters()[condition.ParameterHost])
			}
		}
		if !slices.Equal(hosts, []string{rejected}) {
			return fmt.Errorf("%v", status.GetConditions())
		}
		return nil
	})
	t.Logf("%d requests by HTTPS, %d failed", sent.Load(), failed.Load())
	if failed.Load() > 0 {
		rerun.Forbid(t, rerun.FailedRequest)
		t.Errorf("%d of %d requests failed", failed.Load(), sent.Load())
	}
}
