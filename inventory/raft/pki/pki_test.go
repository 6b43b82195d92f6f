package pki

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"
)

// side is a member's TLS, to listen and to dial.
type side struct{ server, client *tls.Config }

func newAuthority(t *testing.T, cluster string) *Authority {
	t.Helper()
	a, err := NewAuthority(cluster, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func newSide(t *testing.T, a *Authority, id string, now time.Time) side {
	t.Helper()
	// As it comes out of the store.
	a, err := ParseAuthority(a.CertPEM(), a.KeyPEM())
	if err != nil {
		t.Fatal(err)
	}
	key, request, err := NewRequest(id)
	if err != nil {
		t.Fatal(err)
	}
	cert, err := a.Sign(request, id, now)
	if err != nil {
		t.Fatal(err)
	}
	return pairSide(t, a.ca.Cert.Subject.CommonName, id, key, cert, a.CertPEM())
}

// newOwnSide returns the TLS of a member that no authority has signed.
func newOwnSide(t *testing.T, id string) (s side, key []byte) {
	t.Helper()
	keyPEM, request, err := NewRequest(id)
	if err != nil {
		t.Fatal(err)
	}
	if key, err = RequestedKey(request, id); err != nil {
		t.Fatal(err)
	}
	return pairSide(t, "c1", id, keyPEM, nil, nil), key
}

func pairSide(t *testing.T, cluster, id string, key, cert, ca []byte) side {
	t.Helper()
	pair, err := NewPair(id, key, cert, ca, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	server, client := TLS(func() *Pair { return pair }, cluster)
	return side{server, client}
}

// formerSide returns the TLS of a member as earlier versions configured it: it takes whoever
// has a certificate of the authority, and nobody else.
func formerSide(t *testing.T, a *Authority, id string) side {
	t.Helper()
	s := newSide(t, a, id, time.Now())
	certificate, err := s.server.GetCertificate(nil)
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AddCert(a.ca.Cert)
	return side{
		server: &tls.Config{MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{*certificate}, ClientAuth: tls.VerifyClientCertIfGiven, ClientCAs: pool},
		client: &tls.Config{MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{*certificate}, RootCAs: pool, ServerName: ServerName(a.ca.Cert.Subject.CommonName)},
	}
}

// handshake returns who the listening side takes the other one for.
func handshake(t *testing.T, server, client *tls.Config) (peer Peer, known bool, err error) {
	t.Helper()
	l, err := tls.Listen("tcp", "127.0.0.1:0", server)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	served := make(chan error, 1)
	go func() {
		conn, err := l.Accept()
		if err != nil {
			served <- err
			return
		}
		defer conn.Close()
		secure := conn.(*tls.Conn)
		if err = secure.Handshake(); err == nil {
			peer, known = PeerOf(secure.ConnectionState())
			_, err = secure.Write([]byte("x"))
		}
		served <- err
	}()
	conn, err := tls.DialWithDialer(&net.Dialer{Timeout: 10 * time.Second}, "tcp", l.Addr().String(), client)
	if err == nil {
		// A listener's refusal comes after the dialer's own handshake.
		_, err = io.ReadAll(conn)
		conn.Close()
	}
	if other := <-served; err == nil {
		err = other
	}
	return peer, known, err
}

// TestHandshakes: members learn each other's id and key, whoever signed their certificates.
func TestHandshakes(t *testing.T) {
	ours, now := newAuthority(t, "c1"), time.Now()
	signed, former := newSide(t, ours, "lb1", now), formerSide(t, ours, "lb1")
	own, key := newOwnSide(t, "lb2")
	other, _ := newOwnSide(t, "lb3")
	signedToken := Token{Cluster: "c1", Fingerprint: ours.Fingerprint()}
	keyed := Token{Cluster: "c1"}
	keyed.AddKey(key)
	for name, c := range map[string]struct {
		server, client *tls.Config
		peer           string // empty is unknown
		refused        string // part of the error
	}{
		"members":                           {other.server, own.client, "lb2", ""},
		"a former version dials":            {signed.server, former.client, "lb1", ""},
		"a former version is dialed":        {former.server, signed.client, "lb1", ""},
		"a former version sees no CA":       {own.server, former.client, "", "certificate"},
		"a node that joins":                 {own.server, JoiningTLS(keyed), "", ""},
		"a node that joins another member":  {other.server, JoiningTLS(keyed), "", "fingerprint"},
		"a node that joins by the CA":       {signed.server, JoiningTLS(signedToken), "", ""},
		"a node that joins another CA":      {newSide(t, newAuthority(t, "c1"), "lb1", now).server, JoiningTLS(signedToken), "", "fingerprint"},
		"a node that joins another cluster": {signed.server, JoiningTLS(Token{Cluster: "c2", Fingerprint: ours.Fingerprint()}), "", "c2.store.doproxy"},
		"an old version of TLS":             {own.server, old(other.client), "", "protocol version"},
	} {
		t.Run(name, func(t *testing.T) {
			peer, known, err := handshake(t, c.server, c.client)
			if c.refused != "" {
				if err == nil || !strings.Contains(err.Error(), c.refused) {
					t.Errorf("%v, and not %q", err, c.refused)
				}
			} else if err != nil {
				t.Error(err)
			}
			if peer.ID != c.peer || known != (c.peer != "") {
				t.Errorf("the other side is taken for %q, %t", peer.ID, known)
			}
			if peer.ID == "lb2" && !bytes.Equal(peer.Key, key) {
				t.Error("it has another key")
			}
		})
	}
}

// TestIsSignedBy: only a certificate that the authority itself signed counts, for its cluster.
func TestIsSignedBy(t *testing.T) {
	ours, now := newAuthority(t, "c1"), time.Now()
	own, _ := newOwnSide(t, "lb2")
	for name, c := range map[string]struct {
		side side
		want bool
	}{
		"ours":                 {newSide(t, ours, "lb2", now), true},
		"of another authority": {newSide(t, newAuthority(t, "c1"), "lb2", now), false},
		"its own":              {own, false},
		"too old":              {newSide(t, ours, "lb2", now.AddDate(-memberYears-1, 0, 0)), false},
	} {
		peer, _, err := handshake(t, own.server, c.side.client)
		if err != nil {
			t.Fatal(err)
		}
		if got := peer.IsSignedBy(ours.CertPEM(), "c1"); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
		if peer.IsSignedBy(ours.CertPEM(), "c2") || peer.IsSignedBy(nil, "c1") {
			t.Errorf("%s: it is taken for a member of another store", name)
		}
	}
}

func old(c *tls.Config) *tls.Config {
	c = c.Clone()
	c.MinVersion, c.MaxVersion = tls.VersionTLS12, tls.VersionTLS12
	return c
}

// TestImpostor: one with the right CA's certificate, which is public, but none of
// its own from it.
func TestImpostor(t *testing.T) {
	ours := newAuthority(t, "c1")
	impostor := newSide(t, newAuthority(t, "c1"), "lb1", time.Now())
	pair, err := impostor.server.GetCertificate(nil)
	if err != nil {
		t.Fatal(err)
	}
	pair.Certificate = [][]byte{pair.Certificate[0], ours.ca.Cert.Raw}
	server := &tls.Config{MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{*pair}}
	if _, _, err := handshake(t, server, JoiningTLS(Token{Cluster: "c1", Fingerprint: ours.Fingerprint()})); err == nil {
		t.Error("a node that joins trusts an impostor")
	}
}

func TestSignRefuses(t *testing.T) {
	a := newAuthority(t, "c1")
	_, request, err := NewRequest("lb2")
	if err != nil {
		t.Fatal(err)
	}
	broken := strings.Replace(string(request), "\n", "\nAAAA", 1)
	for name, c := range map[string]struct{ request, id string }{
		"of another id": {string(request), "lb1"},
		"of no id":      {string(request), ""},
		"no PEM":        {"x", "lb2"},
		"damaged":       {broken, "lb2"},
		"no request":    {string(a.CertPEM()), "lb2"},
	} {
		if cert, err := a.Sign([]byte(c.request), c.id, time.Now()); err == nil || cert != nil {
			t.Errorf("%s: %s, %v", name, cert, err)
		}
	}
	if _, err := ParseAuthority(a.CertPEM(), newAuthority(t, "c1").KeyPEM()); err == nil {
		t.Error("a CA with another's key")
	}
}

func TestToken(t *testing.T) {
	want := NewToken("c1", []string{"10.0.0.1:7477", "[fd00::1]:7477"}, time.Now().Add(time.Hour))
	want.AddKey([]byte("a key"))
	word := want.String()
	if strings.ContainsAny(word, " '\"$&|;<>()\\`*?[]#~=%!{}") {
		t.Errorf("a shell takes part of %s for its own", word)
	}
	got, err := ParseToken("\n  " + word + " \n")
	if err != nil || got.String() != word || got.Hash() != want.Hash() {
		t.Errorf("%+v, %v", got, err)
	}
	for name, c := range map[string]struct {
		word string
		want error
	}{
		"nothing":   {"", errNoToken},
		"a word":    {"hello", errNoToken},
		"newer":     {strings.Replace(word, "-2-", "-3-", 1), errNewer},
		"cut":       {word[:len(word)-3], errCut},
		"cut early": {word[:len(tokenPrefix)+4], errCut},
	} {
		if _, err := ParseToken(c.word); !errors.Is(err, c.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
	// Any one character that is another.
	for i := len(tokenPrefix); i < len(word); i++ {
		mistyped := []byte(word)
		if mistyped[i]++; mistyped[i] > 'z' {
			mistyped[i] = 'a'
		}
		if got, err := ParseToken(string(mistyped)); err == nil {
			t.Fatalf("%d: %s is taken as %+v", i, mistyped, got)
		}
	}
}

func FuzzParseToken(f *testing.F) {
	f.Add(NewToken("c1", []string{"10.0.0.1:7477"}, time.Unix(1, 0)).String())
	f.Add(tokenPrefix + tokenVersion)
	f.Fuzz(func(t *testing.T, word string) {
		token, err := ParseToken(word)
		if err == nil && (token.Cluster == "" || token.Secret == "" || len(token.Addresses) == 0) {
			t.Errorf("%q is taken as %+v", word, token)
		}
	})
}
