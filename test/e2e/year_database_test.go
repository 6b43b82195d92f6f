package e2e

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim/machine"
	"github.com/doproxy/doproxy/cloud/dosim/machine/machinetest"
)

var databaseAddress = machine.HubAddress.String() + ":6379"

// database is the job queue of testdata/containerapp's shop. It never hands out a job twice, so one that a worker abandons is lost.
type database struct {
	t       *testing.T
	hub     *machinetest.Hub
	server  *http.Server
	waiting chan int
	queries atomic.Int64

	mu        sync.Mutex
	passwords []string
	isDown    bool
	finished  []bool // by job
}

func startDatabase(t *testing.T, hub *machinetest.Hub, password string) *database {
	t.Helper()
	d := &database{t: t, hub: hub, waiting: make(chan int, 1<<20), passwords: []string{password}}
	d.listen(databaseAddress)
	return d
}

// move makes the data available at another address instead, and returns that.
func (d *database) move() string {
	d.t.Helper()
	address := machine.HubAddress.String() + ":6380"
	_ = d.server.Close()
	d.listen(address)
	return address
}

func (d *database) countQueries() int64 { return d.queries.Load() }

func (d *database) listen(address string) {
	d.t.Helper()
	routes := http.NewServeMux()
	routes.HandleFunc("/add", d.guard(d.add))
	routes.HandleFunc("/take", d.guard(d.take))
	routes.HandleFunc("/finish/{job}", d.finish) // an outage loses no job that has begun

	listener, err := d.hub.Listen(d.t.Context(), "tcp4", address)
	if err != nil {
		d.t.Fatal(err)
	}
	server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		d.queries.Add(1)
		routes.ServeHTTP(w, r)
	})}
	go func() { _ = server.Serve(listener) }()
	d.t.Cleanup(func() { _ = server.Close() })
	d.server = server
}

// accept replaces the valid passwords.
func (d *database) accept(passwords ...string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.passwords = passwords
}

func (d *database) setDown(isDown bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.isDown = isDown
}

func (d *database) statusFor(password string) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.isDown {
		return http.StatusServiceUnavailable
	}
	if !slices.Contains(d.passwords, password) {
		return http.StatusUnauthorized
	}
	return http.StatusOK
}

func (d *database) guard(handle func(http.ResponseWriter)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		_, password, _ := r.BasicAuth()
		if status := d.statusFor(password); status != http.StatusOK {
			w.WriteHeader(status)
			return
		}
		handle(w)
	}
}

func (d *database) add(http.ResponseWriter) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.waiting <- len(d.finished)
	d.finished = append(d.finished, false)
}

func (d *database) take(w http.ResponseWriter) {
	select {
	case job := <-d.waiting:
		io.WriteString(w, strconv.Itoa(job))
	case <-time.After(time.Second):
	}
}

func (d *database) finish(_ http.ResponseWriter, r *http.Request) {
	job, _ := strconv.Atoi(r.PathValue("job"))
	d.mu.Lock()
	defer d.mu.Unlock()
	d.finished[job] = true
}

func (d *database) jobs() []bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.finished)
}

// awaitJobs waits until every job that exists now is finished.
func (d *database) awaitJobs() {
	d.t.Helper()
	count := len(d.jobs())
	eventually(d.t, "the workers finish the jobs", func() error {
		if job := slices.Index(d.jobs()[:count], false); job >= 0 {
			return fmt.Errorf("job %d of %d is unfinished", job, count)
		}
		return nil
	})
	d.t.Logf("all %d jobs are finished", count)
}
