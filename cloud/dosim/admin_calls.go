package dosim

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"time"
)

// nextCreate is the behaviour of the next Count droplets to be made.
type nextCreate struct {
	Count     int       `json:"count"`
	Behaviour Behaviour `json:"behaviour"`
}

// takeNextCreate is the behaviour of the droplet that is being made. There must be one in NextCreates.
func (st *state) takeNextCreate() Behaviour {
	first := &st.NextCreates[0]
	b := first.Behaviour
	if first.Count--; first.Count == 0 {
		st.NextCreates = st.NextCreates[1:]
	}
	return b
}

// DropletView is a droplet as the simulator knows it.
type DropletView struct {
	ID      int      `json:"id"`
	Name    string   `json:"name"`
	Status  string   `json:"status"`
	Address string   `json:"address"`        // the private one
	Public  string   `json:"public_address"` // "" without one
	Region  string   `json:"region"`
	Size    string   `json:"size"`
	Image   string   `json:"image"`
	Tags    []string `json:"tags"`
	// App is "serving" or "closed", or "hosted" for a machine that really runs.
	App string `json:"app"`
	// Requests is how many the droplet's HTTP server has had since the
	// simulator started.
	Requests int64 `json:"requests"`
	// Deleting is set between a delete and its taking effect.
	Deleting  bool      `json:"deleting"`
	CreatedAt time.Time `json:"created_at"`
	UserData  string    `json:"user_data,omitempty"`
	Behaviour Behaviour `json:"behaviour"`
	Load      Load      `json:"load"`
	// SSHKeys are the ids of the keys that it was created with.
	SSHKeys []int `json:"ssh_keys,omitempty"`
	// RootPasswordExpired is set for a droplet that was created without an SSH key. DigitalOcean emails a root password for it, which
	// must be changed at the first login. Until then, package scripts that call chfn, su or sudo as root fail.
	RootPasswordExpired bool `json:"root_password_expired,omitempty"`
	// Container is the state of a simulated container, such as "waiting" or "running".
	Container string `json:"container,omitempty"`
}

func (d *droplet) view() DropletView {
	v := DropletView{
		ID: d.ID, Name: d.Name, Status: d.Status, Address: d.Private.String(), Region: d.Region,
		Size: d.Size, Tags: orEmpty(slices.Clone(d.Tags)), App: "closed", Deleting: !d.GoneAt.IsZero(),
		Image: d.Image.Name, CreatedAt: d.Created.UTC(), UserData: d.UserData, Behaviour: d.Behaviour, Load: d.Load,
		SSHKeys: slices.Clone(d.Keys), RootPasswordExpired: len(d.Keys) == 0,
	}
	if d.Public.IsValid() {
		v.Public = d.Public.String()
	}
	if d.Image.Slug != nil {
		v.Image = *d.Image.Slug
	}
	if d.Container != nil {
		v.Container = string(d.Container.Status.State)
	}
	if d.Hosted {
		v.App = "hosted"
	}
	if d.app != nil {
		v.Requests = d.app.requests.Load()
		if d.app.isOpen() {
			v.App = "serving"
		}
	}
	return v
}

// adminAPI serves those calls under /_sim/ that affect nothing that runs.
type adminAPI struct{ *account }

type adminHandle func(r *http.Request) (any, error)

// adminRoutes are the simulator's own calls. They need no token: the simulator
// is to be reached by its users only.
func (s *Sim) adminRoutes(mux *http.ServeMux) {
	a := adminAPI{&s.account}
	admin := func(pattern string, h adminHandle) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			s.mu.Lock()
			s.timeline.catchUp()
			body, err := h(r)
			var encoded []byte
			if err == nil {
				encoded, err = json.Marshal(body)
			}
			if r.Method != http.MethodGet {
				s.saveSoon()
			}
			s.mu.Unlock()
			writeAdmin(w, encoded, err)
		})
	}
	admin("/_sim/", func(r *http.Request) (any, error) {
		return nil, fmt.Errorf("%s %s: %w", r.Method, r.URL.Path, errAdminNotFound)
	})
	admin("GET /_sim/droplets", a.adminDroplets)
	admin("GET /_sim/droplets/{id}", a.withDroplet(a.adminDroplet))
	admin("PATCH /_sim/droplets/{id}", a.withDroplet(s.adminSetDroplet))
	admin("PUT /_sim/droplets/{id}/host", a.withDroplet(s.adminHost))
	admin("PATCH /_sim/limits", a.adminSetLimits)
	admin("GET /_sim/release-runs", s.adminReleaseRuns)
	admin("GET /_sim/holders", s.adminHolders)
	admin("GET /_sim/assigns", s.adminAssigns)
	admin("DELETE /_sim/assigns", s.adminResetAssigns)
	admin("GET /_sim/calls", func(*http.Request) (any, error) { return s.calls.list(), nil })
	admin("DELETE /_sim/calls", func(*http.Request) (any, error) { clear(s.calls); return s.calls.list(), nil })
	admin("GET /_sim/faults", func(*http.Request) (any, error) { return map[string]any{"faults": orEmpty(s.state.Faults)}, nil })
	admin("POST /_sim/faults", a.adminAddFault)
	admin("DELETE /_sim/faults", a.adminClearFaults)
	admin("DELETE /_sim/faults/{id}", a.adminClearFaults)
	admin("GET /_sim/retired", func(*http.Request) (any, error) { return retiredBody{orEmpty(s.state.Retired)}, nil })
	admin("PUT /_sim/retired", a.adminRetire)
	admin("GET /_sim/sold-out", func(*http.Request) (any, error) { return soldOutBody{orEmpty(s.state.SoldOut)}, nil })
	admin("PUT /_sim/sold-out", a.adminSetSoldOut)
	admin("GET /_sim/regions", a.adminNetworks)
	admin("PUT /_sim/regions/{region}", s.adminSetNetwork)
	mux.HandleFunc("GET /_sim/ca.pem", s.adminCA)
	mux.HandleFunc("DELETE /_sim/tokens/{token}", func(_ http.ResponseWriter, r *http.Request) { s.RevokeToken(r.PathValue("token")) })
	admin("GET /_sim/prices", a.adminPrices)
	admin("PUT /_sim/prices", a.adminSetPrices)
	admin("GET /_sim/behaviours", a.adminRules)
	admin("PUT /_sim/behaviours", s.adminSetRule)
	admin("DELETE /_sim/behaviours", a.adminClearRules)
	admin("GET /_sim/next-creates", a.adminNextCreates)
	admin("POST /_sim/next-creates", a.adminAddNextCreate)
	admin("DELETE /_sim/next-creates", func(r *http.Request) (any, error) {
		s.state.NextCreates = nil
		return a.adminNextCreates(r)
	})
}

var errAdminNotFound = errors.New("not found in the simulator")

func writeAdmin(w http.ResponseWriter, body []byte, err error) {
	w.Header().Set("content-type", "application/json; charset=utf-8")
	if err != nil {
		status := http.StatusBadRequest
		if errors.Is(err, errAdminNotFound) {
			status = http.StatusNotFound
		}
		w.WriteHeader(status)
		body, _ = json.Marshal(map[string]string{"error": err.Error()}) // a string
	}
	_, _ = w.Write(append(body, '\n'))
}

// decodeAdmin reads a body strictly: a misspelt field is an error.
func decodeAdmin(r *http.Request, v any) error {
	b, err := io.ReadAll(io.LimitReader(r.Body, maxBody))
	if err != nil {
		return fmt.Errorf("read the body: %w", err)
	}
	dec := json.NewDecoder(bytes.NewReader(b))
	dec.DisallowUnknownFields()
	if err := dec.Decode(v); err != nil {
		return fmt.Errorf("invalid request body: %w", err)
	}
	return nil
}

func (s adminAPI) adminDroplets(*http.Request) (any, error) {
	return map[string]any{"droplets": s.views()}, nil
}

// Droplets is Admin.Droplets in the same process.
func (s *Sim) Droplets() []DropletView {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.timeline.catchUp()
	return s.views()
}

func (s *account) views() []DropletView {
	views := []DropletView{}
	for _, d := range s.state.Droplets {
		views = append(views, d.view())
	}
	return views
}

func (s adminAPI) adminDroplet(_ *http.Request, d *droplet) (any, error) {
	return d.view(), nil
}

// withDroplet gives a handler the droplet that the path names.
func (s adminAPI) withDroplet(h func(*http.Request, *droplet) (any, error)) adminHandle {
	return func(r *http.Request) (any, error) {
		id, _ := strconv.Atoi(r.PathValue("id")) // what is not a number is not found
		if d := s.state.droplet(id); d != nil {
			return h(r, d)
		}
		return nil, fmt.Errorf("droplet %s: %w", r.PathValue("id"), errAdminNotFound)
	}
}
