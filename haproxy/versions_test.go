package haproxy_test

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// These tests name what the built-in template relies on, and what a version of HAProxy has changed or may change.

// TestWorkerReachesSockets: from 3.5 on, a worker is in an empty chroot unless the file names one. TestRateLimit covers the socket of the
// peers.
func TestWorkerReachesSockets(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.cfg.Global.Log = filepath.Join(r.dir, "log")
	syslog := must(net.ListenUnixgram("unixgram", &net.UnixAddr{Name: r.cfg.Global.Log}))
	defer syslog.Close()
	r.serve(newApp(t, "a"), inventory.Backend{})

	line := make([]byte, 4096)
	r.eventually("a request in haproxy.log's socket, which a worker in a chroot cannot reach", func() error {
		if _, err := r.get("/logged"); err != nil {
			return err
		}
		_ = syslog.SetReadDeadline(time.Now().Add(time.Second))
		for {
			n, err := syslog.Read(line)
			if err != nil || strings.Contains(string(line[:n]), "GET /logged") {
				return err
			}
		}
	})
}

// TestUnderscoresPassFromTheInternet: from 3.5 on, HAProxy removes such headers by default, except those of local clients.
func TestUnderscoresPassFromTheInternet(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	if hasVersion(t, "3.5") { // the test's client is local, so name the profile that the others get
		r.template(edited("    bind {{ .Address }}", "    bind {{ .Address }} http-hardening untrusted"))
	}
	r.serveHandler(mirrorRequest, inventory.Backend{})

	if _, seen := r.mirrored(visit{lines: "Api_Key: 1\r\n"}); seen.Get("Api_Key") != "1" {
		t.Errorf("the application got %v, want Api_Key among them, as docs/nginx.md says", seen)
	}
}

// loggedSizes matches the bytes that arrived, those of the request's headers, the size of the response, and the bytes that were sent.
var loggedSizes = regexp.MustCompile(`body=(\d+)/(\S*)/\d+ response=(\S*) .* 200 \+?(\d+) .*"POST /sized`)

// TestLengthFetchesWorkInHTTP: req.len and res.len work in HTTP only by a branch that HAProxy keeps for compatibility.
func TestLengthFetchesWorkInHTTP(t *testing.T) {
	t.Parallel()
	const bodySize = 100_000
	r := newRig(t)
	r.serveHandler(func(w http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body)
		w.Header().Set("Content-Length", strconv.Itoa(len(body)))
		_, _ = w.Write(body)
	}, inventory.Backend{})

	response, err := newClient(true).Post("http://"+r.front+"/sized", "text/plain", strings.NewReader(strings.Repeat("x", bodySize)))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	must(io.ReadAll(response.Body))

	var found []string
	r.eventually("the request in the log", func() error {
		logs, err := r.sync.ReadLogs(t.Context())
		found = loggedSizes.FindStringSubmatch(fmt.Sprint(logs))
		if found == nil {
			return errors.Join(err, fmt.Errorf("got %v", logs))
		}
		return nil
	})
	number := func(group int) int {
		n, _ := strconv.Atoi(found[group]) // a fetch that is ignored gives no number
		return n
	}
	if got := number(1) - number(2); got != bodySize {
		t.Errorf("req.len no longer gives the headers' size, so rejected uploads are misjudged: got a body of %d bytes, want %d, in %s",
			got, bodySize, found[0])
	}
	want := number(4)
	if got := number(3); got != want {
		t.Errorf("res.len no longer gives the size of a response, so cut responses are misjudged: got %d bytes, want %d, in %s",
			got, want, found[0])
	}
}

// TestNoUnexplainedWarning: HAProxy warns of a keyword some versions before it drops it.
func TestNoUnexplainedWarning(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.serve(newApp(t, "a"), inventory.Backend{RateLimit: &inventory.RateLimit{Requests: 5, Period: inventory.Duration(time.Minute)}})

	out := must(exec.CommandContext(t.Context(), r.binary, "-c", "-f", r.managed.ConfigFile).CombinedOutput())
	for line := range strings.Lines(string(out)) {
		isExplained := strings.Contains(line, "L6 sample fetches ignored") // see TestLengthFetchesWorkInHTTP
		if strings.Contains(line, "[WARNING]") && !isExplained {
			t.Errorf("got %q, want no warning", line)
		}
	}
}
