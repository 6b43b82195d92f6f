// Package web serves the web UI: an overview, and pages of pools, load balancers and events. It renders embedded templates from the API's
// responses to the user who is logged in. A small script keeps each page up to date.
package web

import (
	"embed"
	"errors"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/internal/model/loopback"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Options are what a page needs. All but Now are required.
type Options struct {
	Cluster, Node string
	// LogIn returns the API as the bearer of a token may call it, and OpenLink as the maker of a link with this code may.
	LogIn, OpenLink func(r *http.Request, secret string) (grpc.ClientConnInterface, error)
	// Sizes returns the pools as far as the page's history needs them: see server.PoolSizes.
	Sizes  func() []*pb.Pool
	Logger *slog.Logger
	Now    func() time.Time
}

// Page serves the page of one node. Its methods may be called from any goroutine.
type Page struct {
	Options
	sessions sessions
	history  history
	totals   totals
	onsets   onsets
}

// New returns a page that nobody has logged in to. Run has it remember sizes.
func New(o Options) *Page {
	if o.Now == nil {
		o.Now = time.Now
	}
	return &Page{Options: o, totals: totals{byScope: map[string]cachedHistory{}}}
}

//go:embed files
var embedded embed.FS

// policy lets the page load its own files and nothing else, and nobody frame it.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; form-action 'self'; " +
	"base-uri 'self'; frame-ancestors 'none'"

// Register adds the page to what a server answers.
func (p *Page) Register(mux *http.ServeMux) {
	files, err := fs.Sub(embedded, "files")
	if err != nil {
		panic(err) // the folder is in the binary
	}
	sameOrigin := http.NewCrossOriginProtection()
	handle := func(pattern string, h http.Handler) { mux.Handle(pattern, guard(sameOrigin.Handler(h))) }
	for _, name := range []string{"page.css", "page.js", "icon.svg"} {
		handle("GET /"+name, http.FileServerFS(files))
	}
	handle("GET /{$}", http.HandlerFunc(p.serveShared))
	handle("GET /pools", http.HandlerFunc(p.serveShared))
	handle("GET /pools/{$}", http.RedirectHandler("/pools", http.StatusSeeOther))
	handle("GET /pools/{pool}", http.HandlerFunc(p.serveShared))
	handle("GET /pools/{pool}/logs", http.HandlerFunc(p.serveShared))
	handle("GET /balancers", http.HandlerFunc(p.serveShared))
	handle("GET /events", http.HandlerFunc(p.serveShared))
	handle("GET /login", http.HandlerFunc(p.serveLogin))
	handle("POST /login", http.HandlerFunc(p.logIn))
	handle("POST /s/{session}/logout", http.HandlerFunc(p.logOut))
	handle("GET /s/{session}/{$}", p.view("overview", p.overview))
	handle("GET /s/{session}/pools", p.view("pools", p.pools))
	handle("GET /s/{session}/pools/{pool}", p.view("pool", p.pool))
	handle("GET /s/{session}/pools/{pool}/logs", p.view("logs", p.logs))
	handle("GET /s/{session}/balancers", p.view("balancers", p.balancers))
	handle("GET /s/{session}/events", p.view("events", p.events))
	handle("GET /s/{session}/change/{action}", p.view("change", p.planChange))
	handle("POST /s/{session}/change/{action}", p.view("change", p.change))
}

// guard refuses requests that a browser must not send here, and says what browsers may do with the answers.
func guard(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", policy)
		h.Set("X-Frame-Options", "DENY")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "same-origin")
		h.Set("Cross-Origin-Opener-Policy", "same-origin")
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("Cache-Control", "no-store")
		switch {
		case r.TLS != nil: // the browser has checked the name against the certificate
		case !loopback.IsAddress(r.RemoteAddr):
			http.Error(w, "Logging in without TLS would expose your credentials. Set api.tls on the load balancer, or open the web UI "+
				"through an SSH tunnel: ssh -L 7476:127.0.0.1:7476 HOST", http.StatusForbidden)
			return
		case !isOwnName(r.Host):
			http.Error(w, "Open the web UI by IP address or as localhost. Other hostnames are rejected to prevent DNS rebinding.",
				http.StatusMisdirectedRequest)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// isOwnName says whether a Host header is an address or localhost. Any other name could be that of a site whose owner has it lead here
// (DNS rebinding), with a script that reads the page as its own.
func isOwnName(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	_, err := netip.ParseAddr(strings.Trim(host, "[]"))
	return err == nil || host == "localhost" || strings.HasSuffix(host, ".localhost")
}

// view returns a handler that shows what load returns to who is logged in, and the login to others.
func (p *Page) view(name string, load func(*http.Request, grpc.ClientConnInterface) (any, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		api := p.sessions.get(r, p.Now())
		if api == nil {
			p.showLogin(w, r, http.StatusUnauthorized, "Your session has ended.")
			return
		}
		r.Body = http.MaxBytesReader(w, r.Body, maxForm)
		data, err := load(r, api)
		show := func(code int, title string) {
			h := p.head(r, title)
			h.Retries = code == http.StatusServiceUnavailable && name != "change"
			p.render(w, r, code, "problem", problem{Head: h, Message: status.Convert(err).Message()})
		}
		switch code := status.Code(err); {
		case err == nil:
			if to, ok := data.(redirect); ok {
				http.Redirect(w, r, base(r)+string(to), http.StatusSeeOther) //nolint:gosec // it begins with the session's folder
				return
			}
			p.render(w, r, http.StatusOK, name, data)
		case code == codes.Unauthenticated:
			p.sessions.end(r.PathValue("session"))
			p.showLogin(w, r, http.StatusUnauthorized, "Your session has ended: "+status.Convert(err).Message()+".")
		case code == codes.NotFound, code == codes.InvalidArgument:
			show(http.StatusNotFound, "Not found")
		case code == codes.PermissionDenied:
			show(http.StatusForbidden, "Access denied")
		case errors.Is(r.Context().Err(), err): // the browser has gone
		default:
			show(http.StatusServiceUnavailable, "Unavailable")
		}
	})
}

// redirect, in place of a view's data, is where to go within the session's folder.
type redirect string

// head is what the frame around each view shows.
type head struct {
	Title, Cluster, Node string
	Base                 string // the folder that links are relative to
	Here                 string // the page itself
	Who                  string // who is logged in, and as what
	At                   string // the path that the navigation marks
	IsStill              bool   // it does not follow the cluster
	IsCostly             bool   // it refreshes less often
	Retries              bool   // it is an error that may pass
}

// IsLive reports whether the page refreshes automatically.
func (h head) IsLive() bool { return h.Who != "" && !h.IsStill || h.Retries }

// With returns a link to the page itself, with one query parameter changed.
func (h head) With(key, value string) string {
	path, raw, _ := strings.Cut(h.Here, "?")
	query, _ := url.ParseQuery(raw)
	query.Set(key, value)
	return path + "?" + query.Encode()
}

// head returns the frame of what answers r.
func (p *Page) head(r *http.Request, title string) head {
	return head{Title: title, Cluster: p.Cluster, Node: p.Node, Base: base(r), Here: r.URL.RequestURI()}
}

// problem is shown in place of a view.
type problem struct {
	Head    head
	Message string
}
