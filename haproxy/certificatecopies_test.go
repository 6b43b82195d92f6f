package haproxy_test

import (
	"bytes"
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
)

// put writes a file below the rig's directory, and returns its path.
func (r *securedRig) put(name, content string) string {
	r.t.Helper()
	file := filepath.Join(r.dir, name)
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		r.t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		r.t.Fatal(err)
	}
	return file
}

// startWithFile starts the agent with a path below the rig's directory as haproxy.certificate.
func (r *securedRig) startWithFile(name string) {
	r.cfg.Binds = append(r.cfg.Binds, haproxy.Bind{Address: r.secure, Certificate: filepath.Join(r.dir, name)})
	r.start()
	r.push()
}

// awaitCertificate waits until a client that sends this SNI, or none, gets a certificate.
func (r *securedRig) awaitCertificate(sni string, want *haproxy.Certificate) {
	r.t.Helper()
	block, _ := pem.Decode([]byte(want.Content))
	r.eventually("the certificate of "+want.Name+" for SNI "+sni, func() error {
		conn, err := tls.Dial("tcp", r.secure, &tls.Config{ServerName: sni, InsecureSkipVerify: true})
		if err != nil {
			return err
		}
		defer conn.Close()
		if got := conn.ConnectionState().PeerCertificates[0]; !bytes.Equal(got.Raw, block.Bytes) {
			return fmt.Errorf("got %s, valid until %s; status %+v", got.Subject, got.NotAfter, r.sync.Status())
		}
		return nil
	})
}

func splitPEM(c *haproxy.Certificate) (leaf, issuer, key string) {
	parts := strings.SplitAfter(c.Content, "-----END CERTIFICATE-----\n")
	return parts[0], parts[1], parts[2]
}

func TestValidCertificateReplacesExpiredFile(t *testing.T) {
	t.Parallel()
	const www, wildcard = "www.example.com", "*.example.com"
	for _, names := range [][2]string{{www, www}, {www, wildcard}, {wildcard, www}} {
		t.Run(names[0]+" by "+names[1], func(t *testing.T) {
			r := newSecuredRig(t)
			var ahead atomic.Int64
			r.options.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
			file, managed := r.issueUntil(names[0], time.Now().Add(10*time.Minute)), r.issue(names[1])
			r.put("site.pem", file.Content)
			r.startWithFile("site.pem")
			r.certify(managed)
			r.awaitCertificate(www, file)

			ahead.Store(int64(10 * time.Minute))
			r.awaitCertificate(www, managed)
			r.awaitCertificate("", managed)
			r.wait("no file is reported", func(s haproxy.Status) bool { return len(s.Certificates.Files) == 0 && s.Error == "" })
			r.stop()
			r.restartHAProxy()
			r.awaitCertificate(www, managed)

			r.start()
			r.apply()
			r.certify(managed)
			file = r.issue(names[0])
			r.put("site.pem", file.Content)
			r.awaitCertificate(www, file)
		})
	}
}

func TestValidFileReplacesExpiredFile(t *testing.T) {
	t.Parallel()
	r := newSecuredRig(t)
	valid := r.issue("www.example.com")
	r.put("certs/a.pem", r.issueUntil(valid.Name, time.Now().Add(-time.Hour)).Content)
	r.put("certs/b.pem", valid.Content)
	r.startWithFile("certs")
	r.awaitCertificate(valid.Name, valid)
}

func TestKeyInSeparateFile(t *testing.T) {
	t.Parallel()
	for _, source := range []string{"live", "live/fullchain.pem", "live/cert.pem", "lego"} {
		t.Run(source, func(t *testing.T) {
			r := newSecuredRig(t)
			r.cfg.HTTPS = nil
			renew := func() *haproxy.Certificate {
				c := r.issue("www.example.com")
				leaf, issuer, key := splitPEM(c)
				for name, content := range map[string]string{
					"live/README": "text", "live/cert.pem": leaf, "live/chain.pem": issuer, "live/fullchain.pem": leaf + issuer, "live/privkey.pem": key,
					"lego/site.crt": leaf + issuer, "lego/site.key": key,
				} {
					r.put(name, content)
				}
				return c
			}
			c := renew()
			r.startWithFile(source)
			r.awaitCertificate(c.Name, c)
			r.awaitCertificate(c.Name, renew())
			s := r.wait("no error", func(s haproxy.Status) bool { return s.Error == "" && s.Certificates != nil })
			if files := s.Certificates.Files; len(files) != 1 || files[0].LacksIssuer != (source == "live/cert.pem") {
				t.Errorf("reported %+v", files)
			}
		})
	}
}

func TestLastGoodCertificate(t *testing.T) {
	t.Parallel()
	r := newSecuredRig(t)
	good := r.issue("www.example.com")
	_, _, otherKey := splitPEM(good)
	leaf, issuer, key := splitPEM(r.issue(good.Name))
	encrypted := leaf + string(pem.EncodeToMemory(&pem.Block{Type: "ENCRYPTED PRIVATE KEY", Bytes: []byte("ciphertext")}))
	file := r.put("site.pem", encrypted)
	r.startWithFile("site.pem")
	r.wait("the cause without a copy", func(s haproxy.Status) bool { return strings.Contains(s.Error, "is encrypted") && !s.IsCertificateStale })
	r.put("site.pem", good.Content)
	r.wait("a copy", func(s haproxy.Status) bool { return s.Certificates != nil && len(s.Certificates.Files) == 1 })
	for cause, content := range map[string]string{
		"is encrypted": encrypted, "truncated": key + leaf + issuer[:100], "no private key": leaf + issuer, "does not match": leaf + otherKey,
		"no certificate": "", "not valid before": r.issueUntil(good.Name, time.Now().Add(9*time.Hour)).Content, "no such file": "",
		"wrong order": issuer + leaf + key,
	} {
		if r.put("site.pem", content); cause == "no such file" {
			os.Remove(file)
		}
		r.wait(cause, func(s haproxy.Status) bool {
			return strings.Contains(s.Error, cause) && s.State == haproxy.Running && s.IsCertificateStale
		})
		r.stop()
		r.restartHAProxy()
		r.awaitCertificate(good.Name, good)
		r.start()
		r.push()
		r.answers("www-1")
	}

	r.cfg.Binds = r.cfg.Binds[:1]
	r.push()
	r.eventually("the copies go with the setting", func() error {
		if left := must(os.ReadDir(r.managed.ConfigFile + ".certificates")); len(left) > 0 {
			return fmt.Errorf("%v", left)
		}
		return nil
	})
}

// TestCheckServiceKeepsKeys: the service copies a certificate without revealing its key, and removes nothing outside its directory.
func TestCheckServiceKeepsKeys(t *testing.T) {
	t.Parallel()
	r := newSecuredRig(t)
	c := r.issue("www.example.com")
	file := r.put("last-good-0123456789abcdef/site.pem", c.Content)
	service := haproxy.CheckService{Binary: r.binary, CopyDir: filepath.Join(r.dir, "copies")}
	var answers bytes.Buffer
	for _, request := range []string{`{"remove_copies": %q}`, `{"copy": {"source": %q}}`} {
		if err := service.Answer(t.Context(), struct {
			io.Reader
			io.Writer
		}{strings.NewReader(fmt.Sprintf(request, filepath.Dir(file))), &answers}); err != nil {
			t.Fatal(err)
		}
	}
	_, _, key := splitPEM(c)
	if text := answers.String(); !strings.Contains(text, c.Name) || strings.Contains(text, strings.Split(key, "\n")[1]) {
		t.Errorf("the answers are %s", text)
	}
	if copies := must(filepath.Glob(service.CopyDir + "/*/*")); len(copies) != 1 || must(os.Stat(copies[0])).Mode() != 0o600 {
		t.Errorf("the copies are %v", copies)
	}
}

func TestClientWithoutSNI(t *testing.T) {
	t.Parallel()
	r := newSecuredRig(t)
	r.start()
	r.apply()
	b := r.issue("b.example.com")
	for range 2 { // the second is a renewal
		a := r.issue("a.example.com")
		r.certify(a, b)
		r.awaitCertificate("", a)
		r.showsCertificate(a)
	}
	r.certify(b)
	r.awaitCertificate("", b)
	if s := r.sync.Status(); s.Reloads != 0 {
		t.Errorf("%+v", s)
	}
	r.stop()
	r.restartHAProxy()
	r.awaitCertificate("", b)
	r.start()
	r.apply()
	r.certify()
	if _, err := r.shown(b.Name); err == nil {
		t.Error("a removed certificate is still served")
	}
}

func TestCertificateOfLongName(t *testing.T) {
	t.Parallel()
	r := newSecuredRig(t)
	r.start()
	r.apply()
	var all []*haproxy.Certificate
	for _, length := range []int{231, 232, 250, 253} {
		all = append(all, r.issue(strings.Repeat(strings.Repeat("a", 63)+".", 3)+strings.Repeat("b", length-196)+".com"))
	}
	if problems := r.certify(all...); len(problems) > 0 {
		t.Fatal(problems)
	}
	if saved := r.sync.SavedCertificates(); len(saved) != len(all) {
		t.Errorf("%d certificates are read back", len(saved))
	}
	r.stop()
	r.restartHAProxy()
	for _, c := range all {
		r.showsCertificate(c)
	}
}

func TestRenderingIsCheckedWithoutCopies(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.cfg.Binds[0].Certificate = filepath.Join(r.dir, "last-good-0123456789abcdef")
	if err := haproxy.CheckRendering(t.Context(), r.binary, r.cfg, must(haproxy.Render(nil, r.cfg))); err != nil {
		t.Error(err)
	}
}
