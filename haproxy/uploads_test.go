package haproxy_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

var uploadBodies = []uploadBody{
	{name: "small", size: 100},
	{name: "buffered", size: 60_000}, // HAProxy has sent all of it before the application responds
	{name: "large", size: 6_000_000},
	{name: "chunked", size: 6_000_000, isChunked: true},
}

// uploadHandling is what an application does with an upload, and what the client must then get.
type uploadHandling struct {
	name, target string
	want         delivery
}

var uploadHandlings = []uploadHandling{
	{"reads", "/read?", "200"},
	{"rejects-and-closes", "/early?then=close&status=401", "401"},
	{"rejects-chunked-and-closes", "/early?then=close&status=413&framing=chunked", "413"},
	{"accepts-and-closes", "/early?then=close&status=202", "202"},
	{"rejects-and-keeps", "/early?then=keep&status=401", "401"},
	{"drops", "/drop?", got502},
	{"cuts", "/cut?status=200", gotPart},
	{"cuts-chunked", "/cut?status=200&framing=chunked", gotPart},
	{"cuts-rejection", "/cut?status=422", gotPart},
}

// uploadsPerCell gives the races between an upload, its response and the closing of its connection several chances.
const uploadsPerCell = 3

// TestUploads is the matrix of clients, bodies and what an application does with them. Each cell checks what the client got, its next
// request, another visitor's request, how often the application ran the upload, and what was counted.
//
//test:tier full (slow)
func TestUploads(t *testing.T) {
	t.Parallel()
	runUploadMatrix(t, startGoServer)
}

// TestUploadsToRealServers runs that matrix on the servers that most applications have.
//
//test:tier release
//test:part uploads
func TestUploadsToRealServers(t *testing.T) {
	for name, server := range map[string]uploadServer{
		"node":             startNodeServer,
		"gunicorn-sync":    gunicornWith("--workers=8"),
		"gunicorn-threads": gunicornWith("--workers=2", "--threads=8"),
	} {
		t.Run(name, func(t *testing.T) { runUploadMatrix(t, server) })
	}
}

// uploadCell has a pool of its own, so that its requests are counted apart.
type uploadCell struct {
	pool     string
	protocol string
	body     uploadBody
	handling uploadHandling
}

// keepsConnection reports whether a client must be spared a new connection after its upload.
func (c uploadCell) keepsConnection() bool {
	return c.protocol == "HTTP2" || (c.handling.name == "reads" && !c.body.isChunked)
}

func uploadCells() (cells []uploadCell) {
	for protocol := range uploadProtocols {
		for _, body := range uploadBodies {
			for _, handling := range uploadHandlings {
				pool := strings.ToLower(protocol + "-" + body.name + "-" + handling.name)
				cells = append(cells, uploadCell{pool, protocol, body, handling})
			}
		}
	}
	slices.SortFunc(cells, func(a, b uploadCell) int { return strings.Compare(a.pool, b.pool) })
	return cells
}

type uploadRig struct {
	*securedRig
	runs string // the application's folder
	// isBefore3 means that HAProxy can neither drain an upload nor give a POST a new connection.
	isBefore3 bool
}

func runUploadMatrix(t *testing.T, start uploadServer) {
	r := &uploadRig{securedRig: newSecuredRig(t), runs: t.TempDir(), isBefore3: !hasVersion(t, "3.0")}
	at := start(t, r.runs)
	cells := uploadCells()
	r.cfg.Backends = nil
	r.cfg.AbortsOnClose = true
	r.options.StatsInterval = 100 * time.Millisecond
	for _, c := range cells {
		r.cfg.Counted = append(r.cfg.Counted, c.pool)
		r.cfg.Backends = append(r.cfg.Backends, haproxy.Backend{
			Name: c.pool, Hosts: []string{c.pool + ".test"}, CheckInter: time.Hour,
			Servers: []haproxy.Server{{Name: "www-1", Address: at.Addr(), Port: at.Port(), Weight: 100}},
		})
	}
	r.cfg.Canaries = r.cfg.Counted
	r.start()
	r.apply()

	var running sync.WaitGroup
	turns := make(chan struct{}, 6)
	for _, c := range cells {
		turns <- struct{}{}
		running.Go(func() {
			defer func() { <-turns }()
			t.Run(c.pool, func(t *testing.T) { r.checkCell(t, c) })
		})
	}
	running.Wait()

	if got := r.runsOf("smuggled"); got > 0 {
		t.Errorf("the application ran %d requests from inside a body, want 0", got)
	}
}

func hasVersion(t testing.TB, version string) bool {
	return exec.CommandContext(t.Context(), needHAProxy(t), "-cc", "version_atleast("+version+")").Run() == nil
}

func (r *uploadRig) runsOf(id string) int {
	marks, _ := os.ReadFile(filepath.Join(r.runs, id)) // missing without a run
	return len(marks)
}

func (r *uploadRig) checkCell(t *testing.T, c uploadCell) {
	var all []delivery
	for i := range uploadsPerCell {
		id := fmt.Sprint(c.pool, "-", i)
		got := r.upload(t, c, id)
		all = append(all, got)
		if want := r.allowed(c); !slices.Contains(want, got) {
			t.Errorf("the client got %q, want one of %q", got, want)
		}
		if runs := r.runsOf(id); runs != 1 {
			t.Errorf("the application ran the upload %d times, want 1", runs)
		}
	}
	r.checkCounts(t, c, all)
}

// allowed returns what a client may get. All but the first are limits that docs/routing.md states.
func (r *uploadRig) allowed(c uploadCell) []delivery {
	want := c.handling.want
	switch {
	case !r.isBefore3:
		return []delivery{want}
	case want == got502:
		return []delivery{want, gotNothing}
	case strings.HasPrefix(c.handling.target, "/early") && c.body.name != "small":
		return []delivery{want, gotNothing, gotPart, gotShort, got502}
	case c.protocol == "HTTP2" && c.handling.name == "cuts-chunked":
		return []delivery{want, gotShort}
	}
	return []delivery{want}
}

// upload sends an upload on a connection that has been used, checks the requests that follow, and returns what the uploader got.
func (r *uploadRig) upload(t *testing.T, c uploadCell, id string) delivery {
	site := "https://" + c.pool + ".test"
	get := func(client uploadClient) delivery {
		return client.send(must(http.NewRequestWithContext(t.Context(), http.MethodGet, site+"/", nil)))
	}
	client := uploadProtocols[c.protocol](t, r.secure)
	visitor := uploadProtocols[c.protocol](t, r.secure)
	defer client.Close()
	defer visitor.Close()
	if first, other := get(client), get(visitor); first != "200" || other != "200" {
		t.Fatalf("before the upload, the clients got %q and %q, want 200", first, other)
	}

	got := client.send(c.body.post(t.Context(), site+c.handling.target+"&id="+id))

	if got == got502 { // HAProxy's second count of that failure could be taken for the next request's
		r.awaitSample(t, c.pool)
	}

	// A client repeats a GET on a new connection if its old one is closed.
	next := get(client)
	if mayBeClosed := !c.keepsConnection(); next != "200" && (next != gotNothing || !mayBeClosed) {
		t.Errorf("the client's next request got %q, want 200; its connection may be closed: %t", next, mayBeClosed)
	}
	if other := get(visitor); other != "200" {
		t.Errorf("another visitor got %q, want 200", other)
	}
	return got
}

// awaitSample returns a sample that was begun after the pool's last request had ended.
func (r *rig) awaitSample(t *testing.T, pool string) (sample haproxy.Sample) {
	for range 2 { // the first may have begun earlier
		since := time.Now()
		eventually(t, "a sample", func() error {
			sample = r.sync.Sample()
			isFresh := sample.Traffic != nil && sample.Traffic.At.After(since) && sample.Counted.After(since)
			if !isFresh || sample.Pools[pool].InFlight > 0 {
				return fmt.Errorf("got %+v, want a later one without requests in flight", sample.Pools[pool])
			}
			return nil
		})
	}
	return sample
}

// failuresIn returns how many of a cell's uploads must and may count as failures.
func (r *uploadRig) failuresIn(c uploadCell, all []delivery) (least, most int64) {
	for _, got := range all {
		if !got.isFailure() {
			continue
		}
		most++
		// Before 3.0, HAProxy does not count what it expects the client to repeat, and cannot know which responses it has lost.
		if isCertain := got == got502 || c.handling.want == gotPart; isCertain || !r.isBefore3 {
			least++
		}
	}
	return least, most
}

// checkCounts compares each count of failures that doproxy acts on with what the clients got.
func (r *uploadRig) checkCounts(t *testing.T, c uploadCell, all []delivery) {
	least, most := r.failuresIn(c, all)
	sample := r.awaitSample(t, c.pool)
	pool := sample.Pools[c.pool]
	server := sample.Traffic.Servers[c.pool+"/www-1"]

	for reader, got := range map[string]int64{
		"a traffic shift":   verdict.Count(verdict.WholePool(pool)).Failures,
		"a rollout":         verdict.Count(pool.Generations[0]).Failures,
		"a page":            sample.Traffic.Pools[c.pool].ServerErrors + server.CutOff,
		"outlier detection": server.ServerErrors + server.CutOff + server.FailedTries,
		// These two have HAProxy's own count, in which a dropped request is two failures from 3.0 on.
		"a canary": min(pool.Generations[0].ResponseErrors, max(most, 1)),
		"status":   min(server.Failures, max(most, 1)),
	} {
		if got < least || got > most {
			t.Errorf("%s counts %d failures, want %d to %d for clients that got %q", reader, got, least, most, all)
		}
	}
}

// TestUploadIsDiscardedAfterRejection: most libraries read the response only once they have sent everything, which here is more than
// the kernel's buffers hold.
func TestUploadIsDiscardedAfterRejection(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.serveHandler(func(w http.ResponseWriter, req *http.Request) {
		if req.Method == http.MethodPost {
			serveUpload(w, req)
		}
	}, inventory.Backend{})
	conn := must(net.Dial("tcp", r.front))
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(hangsAfter))
	req := must(http.NewRequestWithContext(t.Context(), http.MethodPost, "http://a.test/early?then=close&status=401", nil))
	req.ContentLength = 100 << 20
	req.Body = io.NopCloser(io.LimitReader(zeros{}, req.ContentLength))

	err := req.Write(conn)

	if !hasVersion(t, "3.0") { // it closes the connection instead
		if err == nil || strings.Contains(err.Error(), os.ErrDeadlineExceeded.Error()) {
			t.Errorf("got error %v, want a closed connection", err)
		}
		return
	}
	if err != nil {
		t.Fatalf("got error %v, want the upload to end", err)
	}
	if got := readDelivery(http.ReadResponse(bufio.NewReader(conn), req)); got != "401" {
		t.Errorf("got %q, want 401", got)
	}
}

// TestUploadWindow: each round trip lets an HTTP/2 client send this much. BenchmarkUploadTime has the effect.
func TestUploadWindow(t *testing.T) {
	t.Parallel()
	r := newSecuredRig(t)
	r.start()
	r.apply()
	conn := dialTLS(t, r.secure, "h2")
	defer conn.Close()
	frames := http2.NewFramer(conn, conn)

	fmt.Fprint(conn, http2.ClientPreface)
	if err := frames.WriteSettings(); err != nil {
		t.Fatal(err)
	}
	got, _ := must(frames.ReadFrame()).(*http2.SettingsFrame).Value(http2.SettingInitialWindowSize)

	if want := uint32(2 << 20); got != want {
		t.Errorf("got a window of %d bytes, want %d", got, want)
	}
}
