package dosim

import (
	"encoding/json"
	"io"
	"log"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/doproxy/doproxy/internal/container/unit"
)

// healthyAfter is how long an application must run to pass the unit's health check.
const healthyAfter = 5 * time.Second

// openUnit serves a droplet's status unit, unless its behaviour forbids that.
func (s *Sim) openUnit(d *droplet) {
	c := d.Container
	if d.Behaviour.Container.NoUnit {
		c.closeUnit()
		return
	}
	if c.close != nil {
		return
	}
	l, err := s.options.Listen(netip.AddrPortFrom(d.Private, unit.Port).String())
	if err != nil {
		s.log.Error("cannot start the droplet's status unit", "id", d.ID, "error", err)
		return
	}
	server := &http.Server{ReadHeaderTimeout: time.Minute, ErrorLog: log.New(io.Discard, "", 0)}
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status, body := s.callUnit(d, r)
		if status == 0 {
			panic(http.ErrAbortHandler)
		}
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(body) // fails only if the client has disconnected
	})
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = server.Serve(l) // it closes l
	}()
	c.close = func() {
		_ = server.Close()
		<-done
	}
}

// closeUnit accepts a nil container.
func (c *container) closeUnit() {
	if c != nil && c.close != nil {
		c.close()
		c.close = nil
	}
}

// callUnit handles a request to a status unit. A zero status drops the connection.
func (s *Sim) callUnit(d *droplet, r *http.Request) (status int, body any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.timeline.catchUp()
	c, now := d.Container, time.Now()
	if network := s.state.Networks[d.Region]; s.closed || c.close == nil || network.Unreachable && len(network.From) == 0 {
		return 0, nil
	}
	if s.state.isIsolated(d) {
		return 0, nil
	}
	s.advanceContainer(d, now)
	switch {
	case r.URL.Path == unit.HealthPath:
		if !c.isRunning() || now.Sub(c.Started) < healthyAfter || d.Behaviour.NoApp || d.Behaviour.Unhealthy {
			return http.StatusServiceUnavailable, nil
		}
		if health := c.Status.Health; health.IsLacking() && !health.IsWaived {
			return unit.StatusCommandFails, nil
		}
		return http.StatusOK, nil
	case r.Header.Get("Authorization") != "Bearer "+c.Config.Token:
		return http.StatusUnauthorized, nil
	case r.URL.Path == unit.JobPath:
		return s.callJob(d, r, now)
	case r.URL.Path == unit.CommandPath:
		return s.callCommand(d, r, now)
	case r.Method == http.MethodPost:
		if status = s.actOnUnit(d, r, now); d.Behaviour.Container.DropResponses {
			return 0, nil
		}
		return status, c.Status
	case r.URL.Path == unit.StatusPath:
		return http.StatusOK, c.Status
	case r.URL.Path == unit.LogsPath:
		if l := c.log(unit.Source(r.FormValue("source"))); l != nil {
			return http.StatusOK, l.page(r.FormValue("tail"), r.FormValue("after"))
		}
	}
	return http.StatusNotFound, nil
}

func (s *Sim) actOnUnit(d *droplet, r *http.Request, now time.Time) (status int) {
	switch c := d.Container; unit.Action(r.URL.Path) {
	case unit.RunRelease:
		if c.Status.State != unit.Waiting {
			return http.StatusConflict
		}
		if c.Status.Release.State == "" {
			s.startRelease(d, now)
		}
	case unit.StartApp:
		if c.Config.Wait, c.Restarts = false, c.Status.State == unit.Stopping; !c.Restarts {
			c.StopAt = time.Time{}
		}
	case unit.KillApp:
		if !c.Status.CanKill() {
			return http.StatusNotFound
		}
		if c.Status.State == unit.Stopping {
			c.StopAt = now
		}
	case unit.StopApp:
		if c.Restarts = false; c.StopAt.IsZero() {
			c.StopAt = now.Add(c.stopTime(d.Behaviour.Container))
			s.scheduleAdvance(c.StopAt, d.ID)
		}
	case unit.WaiveHealth:
		c.Status.Health.IsWaived = true
	case unit.RestartPath:
		s.restartIfUnhealthy(d, r.FormValue("seconds"), now)
	default:
		return http.StatusNotFound
	}
	s.advance(d, now)
	s.saveSoon()
	return http.StatusOK
}

// page returns the lines after a cursor or, without one, the last lines.
func (l *containerLog) page(tail, after string) unit.LogPage {
	page := unit.LogPage{Cursor: strconv.Itoa(l.dropped + len(l.lines))}
	n, _ := strconv.Atoi(tail)
	first := len(l.lines) - n
	if cursor, err := strconv.Atoi(after); err == nil {
		first = cursor - l.dropped
		page.Dropped = max(0, -first)
	}
	page.Lines = orEmpty(slices.Clone(l.lines[min(max(first, 0), len(l.lines)):]))
	return page
}
