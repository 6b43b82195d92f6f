package e2e

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim/machine"
	"github.com/doproxy/doproxy/cloud/dosim/machine/machinetest"
)

var databaseAddress = machine.HubAddress.String() + ":6379"

// database is the job queue of testdata/containerapp's shop. It never hands out a job twice, so one that a worker abandons is lost.
type database struct {
	t       *testing.T
	waiting chan int

	mu        sync.Mutex
	passwords []string
	isDown    bool
	finished  []bool // by job
}

func startDatabase(t *testing.T, hub *machinetest.Hub, password string) *database {
	t.Helper()
	d := &database{t: t, waiting: make(chan int, 1<<20), passwords: []string{password}}
	routes := http.NewServeMux()
	routes.HandleFunc("/add", d.guard(d.add))
	routes.HandleFunc("/take", d.guard(d.take))
	routes.HandleFunc("/finish/{job}", d.finish) // an outage loses no job that has begun

	listener, err := hub.Listen(t.Context(), "tcp4", databaseAddress)
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: routes}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	return d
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
