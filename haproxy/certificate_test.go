package haproxy_test

import (
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/testutil/testcert"
)

// certificate is a self-signed one with its key, for this name.
func certificate(t testing.TB, name string) []byte {
	pair := (&authority{t: t}).sign(&x509.Certificate{Subject: pkix.Name{CommonName: name}, DNSNames: []string{name}})
	return append(pair.CertPEM(), sec1Key(pair)...)
}

// sec1Key returns an ECDSA key in the format that `openssl ecparam` writes.
func sec1Key(pair *testcert.Pair) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: must(x509.MarshalECPrivateKey(pair.Key.(*ecdsa.PrivateKey)))})
}

// presented is the name in the certificate that clients are shown.
func (r *rig) presented() (string, error) {
	conn, err := tls.Dial("tcp", r.front, &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		return "", err
	}
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0].Subject.CommonName, nil
}

func (r *rig) presents(name string) {
	r.t.Helper()
	r.eventually("the certificate of "+name, func() error {
		got, err := r.presented()
		if err == nil && got != name {
			err = fmt.Errorf("it is that of %s", got)
		}
		return err
	})
}

// A certificate that was renewed on disk is loaded, whether the agent ran or not;
// one that is not whole is reported, and clients go on with the one before.
func TestRenewedCertificateIsLoaded(t *testing.T) {
	t.Parallel()
	for _, folder := range []bool{false, true} {
		t.Run(fmt.Sprintf("folder %v", folder), func(t *testing.T) {
			r := newRig(t)
			r.options.AuditInterval = 50 * time.Millisecond
			dir := filepath.Join(r.dir, "certs")
			if err := os.Mkdir(dir, 0o700); err != nil {
				t.Fatal(err)
			}
			file := filepath.Join(dir, "site.pem")
			write := func(content []byte) {
				t.Helper()
				if err := os.WriteFile(file, content, 0o600); err != nil {
					t.Fatal(err)
				}
			}
			write(certificate(t, "one.example"))
			r.cfg.Binds[0].Certificate = file
			if folder {
				r.cfg.Binds[0].Certificate = dir
			}
			a, b := newApp(t, "www-1"), newApp(t, "www-2")
			web := &r.cfg.Backends[0]
			web.Servers = []haproxy.Server{a.server(100)}
			r.start()
			r.apply()
			r.presents("one.example")
			write(certificate(t, "two.example"))
			r.presents("two.example")
			r.wait("one reload", func(s haproxy.Status) bool { return s.Reloads == 1 && s.Error == "" })

			whole := certificate(t, "three.example")
			write(whole[:len(whole)/2])
			r.wait("the refusal", func(s haproxy.Status) bool { return s.State == haproxy.Running && s.Error != "" })
			r.presents("two.example")
			web.Servers = []haproxy.Server{a.server(100), b.server(100)}
			r.push()
			r.shows("www-1=100 www-2=100")
			write(whole)
			r.presents("three.example")
			r.wait("recovery", func(s haproxy.Status) bool { return s.Error == "" && s.Applied == r.rev })

			// While no agent runs.
			r.fileShows("www-1=100 www-2=100")
			r.stop()
			time.Sleep(1100 * time.Millisecond) // HAProxy says its age in whole seconds
			write(certificate(t, "four.example"))
			r.start()
			r.apply()
			r.presents("four.example")
		})
	}
}

// endingCertificate is one for this name that ends then.
func endingCertificate(name string, end time.Time) []byte {
	return testcert.New(&x509.Certificate{
		Subject: pkix.Name{CommonName: name}, DNSNames: []string{name}, NotBefore: end.Add(-90 * 24 * time.Hour), NotAfter: end,
	}, nil).PEM()
}

// TestEndedCertificateIsNotLoaded: clients go on with a valid certificate when one that has ended is put in its place, also when
// something else asks for a reload.
func TestEndedCertificateIsNotLoaded(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.options.AuditInterval = 50 * time.Millisecond
	file := filepath.Join(r.dir, "site.pem")
	write := func(name string, end time.Time) {
		t.Helper()
		if err := os.WriteFile(file, endingCertificate(name, end), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("valid.example", time.Now().Add(30*24*time.Hour))
	r.cfg.Binds[0].Certificate = file
	r.cfg.Backends[0].Servers = []haproxy.Server{newApp(t, "www-1").server(100)}
	r.start()
	r.apply()
	r.presents("valid.example")
	write("ended.example", time.Now().Add(-time.Hour))
	r.wait("the refusal", func(s haproxy.Status) bool {
		return strings.Contains(s.Error, "expired on") && s.State == haproxy.Running
	})
	r.presents("valid.example")
	write("renewed.example", time.Now().Add(90*24*time.Hour))
	r.presents("renewed.example")
}

// TestNotice: how early somebody hears of the end of a certificate goes by its life.
func TestNotice(t *testing.T) {
	const day = 24 * time.Hour
	end := time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC)
	for life, want := range map[time.Duration]time.Duration{
		6 * day: 29 * time.Hour, 90 * day: 18 * day, 200 * day: 40 * day, 3650 * day: 42 * day,
	} {
		v := haproxy.Validity{Begins: end.Add(-life), Ends: end}
		if got := v.Notice().Round(time.Hour); got != want || !v.IsEnding(end.Add(-want+time.Hour)) || v.IsEnding(end.Add(-want-time.Hour)) {
			t.Errorf("a life of %s: %s before its end, want %s", life, got, want)
		}
	}
}
