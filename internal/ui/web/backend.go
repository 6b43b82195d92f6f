package web

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory"
)

// fact is a labeled value.
type fact struct{ Label, Text string }

// IsBad reports whether the value is a share of failed requests.
func (f fact) IsBad() bool { return isServerErrors(f.Label, f.Text) }

func (c poolCard) routes() (all []string) {
	spec := api.SpecFromProto(c.Pool)
	if spec.Worker {
		return []string{"none (worker pool)"}
	}
	if spec.Backend.TargetOnly {
		return []string{"only through traffic splits"}
	}
	spec.Backend.RedirectHosts = nil
	for _, m := range routing.Claims(&spec) {
		switch {
		case m.Port != 0:
			all = append(all, "TCP "+m.String())
		case m.Host == "":
			all = append(all, m.String()+" on any host")
		default:
			all = append(all, m.String())
		}
	}
	return all
}

// RouteSummary names the first few routes to the pool.
func (c poolCard) RouteSummary() string { return view.Few(c.routes()) }

// Routing describes which requests the pool receives, where they go, and its health check, with defaults filled in.
func (c poolCard) Routing() []fact {
	b := api.SpecFromProto(c.Pool).Backend.WithDefaults()
	all := []fact{{"Hosts and paths", strings.Join(c.routes(), ", ")}}
	if len(b.RedirectHosts) > 0 {
		all = append(all, fact{"Redirected hosts", strings.Join(b.RedirectHosts, ", ")})
	}
	if c.Split != "" {
		all = append(all, fact{"Traffic split", c.Split})
	}
	given := c.GetBackend()
	protocol := cmp.Or(given.GetProtocol(), "http/1.1")
	if b.TCPPort != 0 {
		protocol = "TCP"
	}
	if given.GetTls() != nil {
		protocol += " over TLS"
	}
	check := "GET " + b.HealthHost + b.HealthPath + " returns " + cmp.Or(given.GetHealthStatus(), "200-399")
	switch {
	case b.TCPPort != 0 && given.GetHealthPath() == "":
		check = "TCP connect"
	case given.GetHealthProtocol() == "grpc":
		check = "gRPC " + b.HealthPath
	}
	port := strconv.Itoa(int(b.Port))
	if slices.ContainsFunc(c.GetMembers().GetAddresses(), func(a string) bool {
		_, own := inventory.SplitMember(a)
		return own != 0
	}) {
		port += " unless the address has one"
	}
	checkPort := port
	if b.HealthPort != 0 {
		checkPort = strconv.Itoa(int(b.HealthPort))
	}
	return append(all, fact{"Droplet port", fmt.Sprintf("%s (%s, %s)", port, protocol, b.Balance)},
		fact{"Health check", fmt.Sprintf("%s on port %s, every %v; down after %s", check, checkPort, b.CheckInterval,
			view.Counted(b.Fall, "failure"))})
}
