package haproxy_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/testutil/need"
)

// The applications of the upload matrix have the same paths, here and in testdata/uploads:
//
//	/read   reads the body, and responds
//	/early  responds with ?status= without reading. With ?then=keep it then reads on, if its server lets it.
//	/drop   reads the body, and closes the connection
//	/cut    reads the body, and closes the connection a byte before the end of its response
//
// With ?framing=chunked a response declares no length. Each run of an upload adds a byte to the file that ?id= names.

const (
	wholeResponse = "the whole response"
	// thinkTime lets an upload fill the buffers on its way before the application responds.
	thinkTime = 50 * time.Millisecond
)

// An uploadServer starts an application that records its runs in a folder.
type uploadServer func(t *testing.T, runs string) netip.AddrPort

func startGoServer(t *testing.T, runs string) netip.AddrPort {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			fmt.Fprint(w, wholeResponse)
			return
		}
		file := must(os.OpenFile(filepath.Join(runs, r.URL.Query().Get("id")), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600))
		fmt.Fprint(file, "x")
		file.Close()
		serveUpload(w, r)
	}))
	t.Cleanup(server.Close)
	return netip.MustParseAddrPort(server.Listener.Addr().String())
}

func serveUpload(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/early" {
		time.Sleep(thinkTime)
		respondEarly(w, r)
		return
	}

	_, _ = io.Copy(io.Discard, r.Body)
	switch r.URL.Path {
	case "/drop":
		panic(http.ErrAbortHandler)
	case "/cut":
		if r.URL.Query().Get("framing") != "chunked" {
			w.Header().Set("Content-Length", strconv.Itoa(len(wholeResponse)))
		}
		w.WriteHeader(must(strconv.Atoi(r.URL.Query().Get("status"))))
		fmt.Fprint(w, wholeResponse[:len(wholeResponse)-1])
		w.(http.Flusher).Flush()
		time.Sleep(thinkTime)
		panic(http.ErrAbortHandler)
	}
	fmt.Fprint(w, wholeResponse)
}

// respondEarly leaves an upload unread until it has responded.
func respondEarly(w http.ResponseWriter, r *http.Request) {
	options := r.URL.Query()
	control := http.NewResponseController(w)
	isChunked := options.Get("framing") == "chunked"
	if options.Get("then") == "keep" {
		_ = control.EnableFullDuplex()
		w.Header().Set("Content-Length", strconv.Itoa(len(wholeResponse)))
		w.WriteHeader(must(strconv.Atoi(options.Get("status"))))
		fmt.Fprint(w, wholeResponse)
		_ = control.Flush()
		_, _ = io.Copy(io.Discard, r.Body)
		return
	}

	// net/http would linger. Closing with unread data resets the connection, as Node.js and gunicorn do.
	conn, _, err := control.Hijack()
	if err != nil {
		panic(err)
	}
	defer conn.Close()
	head := "HTTP/1.1 " + options.Get("status") + " Status\r\nConnection: close\r\n"
	if isChunked {
		fmt.Fprintf(conn, "%sTransfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n", head, len(wholeResponse), wholeResponse)
		return
	}
	fmt.Fprintf(conn, "%sContent-Length: %d\r\n\r\n%s", head, len(wholeResponse), wholeResponse)
}

func startNodeServer(t *testing.T, runs string) netip.AddrPort {
	at := netip.MustParseAddrPort(freeAddr(t))
	runServer(t, at, exec.Command(need.Installed(t, "node"), "testdata/uploads/server.js", at.Addr().String(), fmt.Sprint(at.Port()), runs))
	return at
}

func gunicornWith(options ...string) uploadServer {
	return func(t *testing.T, runs string) netip.AddrPort {
		at := netip.MustParseAddrPort(freeAddr(t))
		common := []string{"--chdir=testdata/uploads", "--bind=" + at.String(), "--env=RUNS=" + runs, "server:app"}
		cmd := exec.Command(need.Installed(t, "gunicorn"), append(options, common...)...)
		cmd.Env = append(os.Environ(), "PYTHONDONTWRITEBYTECODE=1")
		runServer(t, at, cmd)
		return at
	}
}

// runServer returns once a program responds, and ends it and its workers after the test.
func runServer(t *testing.T, at netip.AddrPort, cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		_ = cmd.Wait()
	})
	eventually(t, cmd.Path, func() error {
		_, _, _, err := visit{}.send(at.String())
		return err
	})
}
