package bucket

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/testutil/freeport"
	"github.com/doproxy/doproxy/internal/testutil/s3test"
	"github.com/doproxy/doproxy/inventory"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestOpen(t *testing.T) {
	for location, want := range map[string]string{
		"https://ams3.digitaloceanspaces.com/acme/shop/":    "ams3.digitaloceanspaces.com acme shop/",
		"https://acme.ams3.digitaloceanspaces.com/a//b":     "ams3.digitaloceanspaces.com acme a/b/",
		"https://acme.s3.eu-west-1.amazonaws.com/shop":      "s3.eu-west-1.amazonaws.com acme shop/",
		"https://s3.eu-west-1.amazonaws.com/acme/shop":      "s3.eu-west-1.amazonaws.com acme shop/",
		"https://acme.ams3.cdn.digitaloceanspaces.com/shop": "ams3.digitaloceanspaces.com acme shop/",
		"https://acme.s3.us-west-004.backblazeb2.com/shop":  "s3.us-west-004.backblazeb2.com acme shop/",
		"https://s3.us-west-004.backblazeb2.com/acme/shop":  "s3.us-west-004.backblazeb2.com acme shop/",
		"http://s3.test:9000/acme":                          "s3.test:9000 acme ",
		"https://s3.test":                                   "", "s3://acme/shop": "", "https://id:key@s3.test/acme": "", "https://s3.test/acme?x": "",
	} {
		got := ""
		if f, err := Open(location, Credentials{}, nil); err == nil {
			got = f.client.EndpointURL().Host + " " + f.bucket + " " + f.prefix
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", location, got, want)
		}
	}
}

//test:tier full (an S3 server, which takes minutes to build)
func TestFetchFromServer(t *testing.T) {
	ctx, server := t.Context(), s3test.Start(t, exec.CommandContext, freeport.Address(t))
	w, location := Workstation{Getenv: func(name string) string { return s3test.Env[name] }}, server.URL+"/shop"
	keyFile, otherFile := filepath.Join(t.TempDir(), "key"), filepath.Join(t.TempDir(), "key")
	f, key, other := must(w.Open(location)), must(CreateKey(keyFile)), must(CreateKey(otherFile))
	if _, err := CreateKey(keyFile); err == nil {
		t.Error("a key was overwritten")
	}
	name := func(day int) string { return Backup{time.Date(2020, 1, day, 0, 0, 0, 0, time.UTC), "uid"}.Name() }
	seal := func(day int, signer RecoveryKey) []byte {
		return must(Seal(&inventory.Backups{Recipient: key.Recipient(), SigningKey: signer.SigningKey()}, name(day), fmt.Append(nil, "day ", day)))
	}
	expect := func(location, keyFile, want string) {
		t.Helper()
		if _, content, err := w.Fetch(ctx, location, keyFile); !strings.Contains(fmt.Sprint(string(content), err), want) || err != nil && content != nil {
			t.Errorf("got %q and %v, want %q", content, err, want)
		}
	}
	expect(location, keyFile, "has no backups")
	for day := 1; day <= 2; day++ {
		must(0, f.Put(ctx, name(day), seal(day, key)))
	}
	if bytes.Contains(must(f.Get(ctx, name(2))), []byte("day 2")) {
		t.Error("the bucket has plain text")
	}
	expect(f.URL(name(1)), keyFile, "day 1")
	expect(location, otherFile, "another recovery key")
	expect(location, os.DevNull, "is not a recovery key")
	expect(server.URL+"-missing", keyFile, "NoSuchBucket")

	for _, planted := range [][]byte{seal(3, other), seal(1, key), seal(3, key)[:250], []byte("pools: []")} {
		must(0, f.Put(ctx, name(3), planted))
		expect(location, keyFile, "to use the newest valid backup, pass "+f.URL(name(2)))
	}
	must(0, f.Delete(ctx, name(3)))
	for day := range 1001 { // the newest backup is on the second page
		must(0, os.WriteFile(filepath.Join(server.Dir, "shop", name(-day)), nil, 0o600))
	}
	expect(location, keyFile, "day 2")

	_, err := must(Open(location, Credentials{ID: w.Credentials().ID, Secret: "wrong"}, nil)).List(ctx)
	if !strings.Contains(fmt.Sprint(err), "SignatureDoesNotMatch") {
		t.Errorf("with a wrong secret: %v", err)
	}
}

func TestWorkstationUsesProxyAndSessionToken(t *testing.T) {
	requests := make(chan string, 10)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests <- r.Host + " " + r.Header.Get("X-Amz-Security-Token")
		w.WriteHeader(http.StatusForbidden)
	}))
	defer proxy.Close()
	env := map[string]string{"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "key", "AWS_SESSION_TOKEN": "token", "HTTP_PROXY": proxy.URL}
	toProxy := func(ctx context.Context, network, address string) (net.Conn, error) {
		if address != proxy.Listener.Addr().String() {
			return nil, errors.New("it is not the proxy")
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	folder := must(Workstation{Getenv: func(name string) string { return env[name] }, Dial: toProxy}.Open("http://s3.test/acme/shop"))
	_, err := folder.List(t.Context())
	if len(requests) == 0 {
		t.Fatalf("the proxy got no request: %v", err)
	}
	if got, want := <-requests, "s3.test token"; got != want {
		t.Errorf("the proxy got %q, want %q", got, want)
	}
}
