package haproxy_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/testutil/need"
)

// nginxForUploads has nginx's defaults, with which it buffers an upload before it calls the application.
const nginxForUploads = `daemon off; master_process off; pid nginx.pid;
events {}
http {
	access_log off;
	client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path fastcgi; uwsgi_temp_path uwsgi; scgi_temp_path scgi;
	server {
		listen %s ssl http2;
		ssl_certificate site.pem; ssl_certificate_key site.pem; ssl_protocols TLSv1.3;
		client_max_body_size 0;
		location / { proxy_pass http://%s; }
	}
}`

const farRoundTrip = 80 * time.Millisecond

// BenchmarkUploadTime reports the median seconds of a 10 MB upload by `curl --http2` over a round trip of 80 ms, in turns with nginx.
func BenchmarkUploadTime(b *testing.B) {
	const turns = 5
	r := startUploadSink(b, "")
	file := uploadFile(b)
	nginx := freeAddr(b)
	server := r.cfg.Backends[0].Servers[0]
	runNginx(b, nginx, map[string]string{
		"nginx.conf": fmt.Sprintf(nginxForUploads, nginx, netip.AddrPortFrom(server.Address, server.Port)),
		"site.pem":   r.issue("example.com").Content,
	})

	links := map[string]string{"doproxy": startDelayedLink(b, r.secure, farRoundTrip), "nginx": startDelayedLink(b, nginx, farRoundTrip)}
	seconds := map[string][]float64{}
	for b.Loop() {
		for range turns {
			for name, address := range links {
				seconds[name] = append(seconds[name], timeCurlUpload(b, address, file))
			}
		}
	}

	b.ReportMetric(0, "ns/op")
	b.ReportMetric(median(seconds["doproxy"]), "doproxy-s")
	b.ReportMetric(median(seconds["nginx"]), "nginx-s")
}

func uploadFile(b *testing.B) string {
	file := filepath.Join(b.TempDir(), "upload")
	if err := os.WriteFile(file, make([]byte, 10_000_000), 0o600); err != nil {
		b.Fatal(err)
	}
	return file
}

func timeCurlUpload(b *testing.B, address, file string) float64 {
	out, err := exec.CommandContext(b.Context(), need.Installed(b, "curl"), "--http2", "--insecure", "--silent", "--noproxy", "*",
		"--data-binary", "@"+file, "--output", os.DevNull, "--write-out", "%{http_version} %{http_code} %{time_total}",
		"https://"+address+"/").Output()
	seconds, isServed := strings.CutPrefix(string(out), "2 200 ")
	if err != nil || !isServed {
		b.Fatalf("curl printed %q with error %v, want HTTP/2 and status 200", out, err)
	}
	return must(strconv.ParseFloat(seconds, 64))
}

// BenchmarkUploadWindow reports that time for several HTTP/2 windows, and what each costs: how long a GET waits on the connection of
// an upload that is read at 1 MB/s or not at all, and the memory for each upload that is not read. A wait of 5 s is a hang.
func BenchmarkUploadWindow(b *testing.B) {
	directive := "tune.h2.initial-window-size"
	if hasVersion(b, "2.8") {
		directive = "tune.h2.fe.initial-window-size"
	}
	for _, kib := range []int{64, 1024, 2048, 4096} {
		b.Run(fmt.Sprint(kib, "KiB"), func(b *testing.B) {
			r := startUploadSink(b, fmt.Sprint(directive, " ", kib<<10))
			link := startDelayedLink(b, r.secure, farRoundTrip)
			for b.Loop() {
				b.ReportMetric(timeCurlUpload(b, link, uploadFile(b)), "upload-s")
				b.ReportMetric(waitBesideUpload(b, r, "/slow").Seconds(), "beside-slow-s")
				b.ReportMetric(waitBesideUpload(b, r, "/unread").Seconds(), "beside-unread-s")
				reportUploadMemory(b, r)
			}
			b.ReportMetric(0, "ns/op")
		})
	}
}

// settleTime is how long an upload gets to fill all buffers on its way.
const settleTime = 2 * time.Second

// startEndlessUpload returns the client once it has begun. The upload ends with ctx.
func startEndlessUpload(ctx context.Context, b *testing.B, r *securedRig, path string) uploadClient {
	client := dialHTTP2(b, r.secure)
	context.AfterFunc(ctx, func() { client.Close() })
	go client.send(must(http.NewRequestWithContext(ctx, http.MethodPost, "https://example.com"+path, zeros{})))
	return client
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

func waitBesideUpload(b *testing.B, r *securedRig, path string) time.Duration {
	ctx, cancel := context.WithTimeout(b.Context(), settleTime+5*time.Second)
	defer cancel()
	client := startEndlessUpload(ctx, b, r, path)
	time.Sleep(settleTime)

	began := time.Now()
	client.send(must(http.NewRequestWithContext(ctx, http.MethodGet, "https://example.com/", nil)))
	return time.Since(began)
}

// reportUploadMemory reports the growth of HAProxy's resident memory, and what waits in the kernel for HAProxy to read it.
func reportUploadMemory(b *testing.B, r *securedRig) {
	const uploads = 50
	ctx, cancel := context.WithCancel(b.Context())
	defer cancel()
	before := residentKiB(r.sync.Status().PID)
	for range uploads {
		startEndlessUpload(ctx, b, r, "/unread")
	}
	time.Sleep(settleTime)

	b.ReportMetric((residentKiB(r.sync.Status().PID)-before)/uploads, "haproxy-KiB")
	sockets := must(exec.CommandContext(ctx, need.Installed(b, "ss"), "-Htn", "state", "established", "src", r.secure).Output())
	var unread float64
	for line := range strings.Lines(string(sockets)) {
		unread += must(strconv.ParseFloat(strings.Fields(line)[0], 64))
	}
	b.ReportMetric(unread/1024/uploads, "kernel-KiB")
}

func residentKiB(pid int) float64 {
	pages := strings.Fields(string(must(os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid)))))[1]
	return must(strconv.ParseFloat(pages, 64)) * float64(os.Getpagesize()) / 1024
}

// startUploadSink runs HAProxy, with a line in its global section, before an application that reads uploads as their path says.
func startUploadSink(b *testing.B, global string) *securedRig {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/unread":
			<-b.Context().Done()
		case "/slow":
			for err := error(nil); err == nil && b.Context().Err() == nil; time.Sleep(10 * time.Millisecond) {
				_, err = io.CopyN(io.Discard, r.Body, 10_000)
			}
		default:
			_, _ = io.Copy(io.Discard, r.Body)
			fmt.Fprint(w, wholeResponse)
		}
	}))
	b.Cleanup(server.Close)
	at := netip.MustParseAddrPort(server.Listener.Addr().String())

	r := newSecuredRig(b)
	if global != "" {
		r.template(`{{ define "global" }}` + global + `{{ end }}`)
	}
	r.cfg.Backends[0].Servers = []haproxy.Server{{Name: "www-1", Address: at.Addr(), Port: at.Port(), Weight: 100}}
	r.start()
	r.apply()
	r.answers(wholeResponse)
	return r
}

// startDelayedLink returns an address that relays to another with a delay, and with no limit of its own on the bandwidth.
func startDelayedLink(b *testing.B, to string, roundTrip time.Duration) string {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	var relays sync.WaitGroup
	b.Cleanup(func() {
		listener.Close()
		relays.Wait()
	})
	relays.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			time.Sleep(roundTrip) // TCP's handshake
			server := must(net.Dial("tcp", to))
			relays.Go(func() { copyDelayed(server, client, roundTrip/2) })
			relays.Go(func() { copyDelayed(client, server, roundTrip/2) })
		}
	})
	return listener.Addr().String()
}

func copyDelayed(to, from net.Conn, delay time.Duration) {
	type packet struct {
		data []byte
		due  time.Time
	}
	inFlight := make(chan packet, 4096)
	go func() {
		defer close(inFlight)
		buffer := make([]byte, 64<<10)
		for {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			inFlight <- packet{append([]byte(nil), buffer[:n]...), time.Now().Add(delay)}
		}
	}()

	defer to.Close()
	for p := range inFlight {
		time.Sleep(time.Until(p.due))
		_, _ = to.Write(p.data) // the other direction notices a closed connection
	}
}
