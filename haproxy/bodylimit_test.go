package haproxy_test

import (
	"bufio"
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cgi"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/haproxy/internal/config"
	"github.com/doproxy/doproxy/internal/testutil/need"
	"github.com/doproxy/doproxy/inventory"
)

const mib = 1 << 20

// newUploadApp responds with the size of each body, and fails the test if it gets more than 1 MiB of one.
func newUploadApp(t *testing.T) *app {
	return newHandlerApp(t, "", false, false, func(w http.ResponseWriter, req *http.Request) {
		n, _ := io.Copy(io.Discard, req.Body)
		if n > mib {
			t.Errorf("the application got %d bytes", n)
		}
		fmt.Fprint(w, n)
	})
}

func (r *rig) awaitResponse() {
	r.eventually("a response", func() error {
		_, err := r.get("/")
		return err
	})
}

// checkUploads streams bodies around a limit of 1 MiB with curl, which sends no Content-Length for standard input.
func (r *rig) checkUploads() {
	r.awaitResponse()
	for _, protocol := range []string{"--http1.1", "--http2-prior-knowledge"} {
		for size, want := range map[int]string{0: "0 200", 20_000: "20000 200", mib: "1048576 200", mib + 1: "The request body exceeds 1 MiB.\n 413"} {
			r.eventually("a response to the upload", func() error { // a client that is still sending may miss it
				curl := exec.Command("curl", "-sS", "--noproxy", "*", protocol, "-T", "-", "-w", " %{http_code}", "http://"+r.front+"/x")
				curl.Stdin = bytes.NewReader(make([]byte, size))
				got, err := curl.CombinedOutput()
				if err != nil && size > mib {
					return fmt.Errorf("%w: %s", err, got)
				}
				if string(got) != want {
					r.t.Errorf("%d bytes with %s: got %q, want %q", size, protocol, got, want)
				}
				return nil
			})
		}
	}
}

func TestBodyLimitOfStreamedUploads(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.serve(newUploadApp(t), inventory.Backend{MaxBodyMiB: 1, Compression: true})
	r.checkUploads()

	// In a split, the lower limit of owner and target applies.
	owner := r.cfg.Backends[0]
	target := owner
	target.Name, target.Options.TargetOnly = "worker", true
	owner.Servers, owner.Options.Split = nil, []inventory.SplitTarget{{Pool: target.Name, Weight: 100}}
	for _, limits := range [][2]int{{1, 0}, {1, 2}, {2, 1}} {
		owner.Options.MaxBodyMiB, target.Options.MaxBodyMiB = limits[0], limits[1]
		r.cfg.Backends = []haproxy.Backend{owner, target}
		r.apply()
		r.checkUploads()
	}
}

func TestBodyLimitOfGitPush(t *testing.T) {
	t.Parallel()
	binary := need.Installed(t, "git")
	dir := t.TempDir()
	git := func(args string) error {
		cmd := exec.Command(binary, strings.Fields("-c user.name=a -c user.email=a@a.test "+args)...)
		cmd.Dir, cmd.Env = dir, []string{"PATH=" + os.Getenv("PATH"), "GIT_CONFIG_NOSYSTEM=1"}
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("git %s: %w: %s", args, err, out)
		}
		return nil
	}
	server := &cgi.Handler{Path: binary, Args: []string{"http-backend"}, Env: []string{"GIT_PROJECT_ROOT=" + dir, "GIT_HTTP_EXPORT_ALL=1", "REMOTE_USER=a"}}
	r := newRig(t)
	r.serve(newHandlerApp(t, "", false, false, func(w http.ResponseWriter, req *http.Request) {
		if body, err := io.ReadAll(req.Body); err == nil && req.URL.Path != "/" { // CGI needs a length
			req.Body, req.ContentLength, req.TransferEncoding = io.NopCloser(bytes.NewReader(body)), int64(len(body)), nil
			server.ServeHTTP(w, req)
		}
	}), inventory.Backend{MaxBodyMiB: 3})
	r.awaitResponse()
	for _, size := range []int{2 * mib, 4 * mib} { // git uses chunks above 1 MiB
		data := make([]byte, size)
		rand.Read(data)
		os.WriteFile(filepath.Join(dir, "data"), data, 0o600)
		for _, args := range []string{"init", "init --bare remote", "add data", "commit -m data"} {
			if err := git(args); err != nil {
				t.Fatal(err)
			}
		}
		if err := git("push http://" + r.front + "/remote HEAD"); (err == nil) != (size < 3*mib) {
			t.Errorf("a push of %d bytes: %v", size, err)
		}
	}
}

func TestBodyLimitOfGRPC(t *testing.T) {
	t.Parallel()
	a, _ := newGRPCApp(t, "", grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error {
		for m := new(wrapperspb.BytesValue); s.RecvMsg(m) == nil; {
			_ = s.SendMsg(m)
		}
		return nil
	}))
	r := newRig(t)
	r.serve(a, inventory.Backend{Protocol: "h2", HealthProtocol: "grpc", MaxBodyMiB: 1})
	conn := must(grpc.NewClient(r.front, grpc.WithTransportCredentials(insecure.NewCredentials())))
	defer conn.Close()
	call := func(size int) error {
		return conn.Invoke(t.Context(), "/test.Echo/Echo", wrapperspb.Bytes(make([]byte, size)), new(wrapperspb.BytesValue))
	}
	r.eventually("a response", func() error { return call(1) })
	for _, size := range []int{20_000, 2 * mib, 900_000} {
		if err := call(size); (err == nil) != (size < mib) {
			t.Fatalf("a call with %d bytes: %v", size, err)
		}
	}
	// Each message is echoed before the next is sent, so the stream cannot be buffered.
	s := must(conn.NewStream(t.Context(), &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, "/test.Echo/Echo"))
	echoed, m := 0, wrapperspb.Bytes(make([]byte, 10_000))
	for echoed < 200 && s.SendMsg(m) == nil && s.RecvMsg(m) == nil {
		echoed++
	}
	if echoed != mib/10_000 {
		t.Errorf("the stream ended after %d messages", echoed)
	}
}

func TestBodyLimitSparesWebSockets(t *testing.T) {
	t.Parallel()
	const upgrade = "Connection: Upgrade\r\nUpgrade: websocket\r\n"
	r := newRig(t)
	r.serve(newHandlerApp(t, "", false, false, func(w http.ResponseWriter, req *http.Request) {
		if req.URL.Path == "/socket" {
			conn, in, _ := w.(http.Hijacker).Hijack()
			defer conn.Close()
			io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\n"+upgrade+"Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n\r\n")
			n, _ := io.CopyN(io.Discard, in, 2*mib)
			fmt.Fprintln(conn, n)
		}
	}), inventory.Backend{MaxBodyMiB: 1})
	r.awaitResponse()
	conn := must(net.Dial("tcp", r.front))
	defer conn.Close()
	io.WriteString(conn, "GET /socket HTTP/1.1\r\nHost: a.test\r\n"+upgrade+"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n")
	in := bufio.NewReader(conn)
	must(http.ReadResponse(in, nil)).Body.Close() //nolint:bodyclose // it does not see through must
	conn.Write(make([]byte, 2*mib))
	if got, err := in.ReadString('\n'); got != fmt.Sprintln(2*mib) {
		t.Errorf("the application got %q bytes: %v", got, err)
	}
}

// Custom templates get the filter too, beside their own, and other pools do not.
func TestBodyLimitInCustomTemplates(t *testing.T) {
	t.Parallel()
	cfg := newRig(t).cfg
	cfg.Backends = []haproxy.Backend{{Name: "api", Hosts: []string{"b.test"}}, {Name: "web", Options: inventory.Backend{MaxBodyMiB: 1}}}
	for i, text := range []string{
		haproxy.DefaultTemplate() + "# a copy\n",
		`{{ define "defaults" }} compression algo gzip{{ end }}`,
		`{{ define "backend" }} filter compression` + "\n compression algo gzip{{ end }}",
		`{{ define "backend" }} http-request cache-use c` + "\n http-response cache-store c\n compression algo gzip{{ end }}" +
			`{{ define "sections" }}` + "\ncache c\n total-max-size 1\n{{ end }}",
	} {
		file := must(haproxy.Render(must(haproxy.ParseTemplate(text)), cfg))
		others, web, _ := strings.Cut(string(file), "\nbackend web\n")
		if strings.Contains(others, "filter lua.") || !strings.Contains(web, "filter lua.") {
			t.Errorf("template %d: only pool web must have the filter:\n%s", i, file)
		}
		if again, _, _ := config.RenderServers(must(haproxy.ParseTemplate(text)), &cfg); !bytes.Equal(again, file) {
			t.Errorf("template %d: a change of servers writes another file", i)
		}
		if err := haproxy.CheckRendering(t.Context(), needHAProxy(t), cfg, file); err != nil {
			t.Errorf("template %d: %v", i, err)
		}
	}
}
