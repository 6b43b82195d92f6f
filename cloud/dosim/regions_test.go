package dosim_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"path/filepath"
	"testing"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/testutil/freeport"
)

// servingIn creates a droplet in a region and waits for its application.
func (w *world) servingIn(region, name string) dosim.DropletView {
	w.t.Helper()
	r := request(name)
	r.Region = region
	d, _, err := w.api.Droplets.Create(w.t.Context(), r)
	w.must(err)
	w.await(name+" to serve", func() bool { return w.view(d.ID).App == "serving" })
	return w.view(d.ID)
}

// timesOut connects to a droplet and reports whether that takes too long.
func (w *world) timesOut(address string) bool {
	w.t.Helper()
	c, err := net.DialTimeout("tcp4", net.JoinHostPort(address, itoa(w.sim.DropletPort())), 300*time.Millisecond)
	if err == nil {
		_ = c.Close()
		return false
	}
	var timeout net.Error
	if !errors.As(err, &timeout) || !timeout.Timeout() {
		w.t.Fatalf("%s: %v, want a timeout", address, err)
	}
	return true
}

// TestRegionsHaveNetworksOfTheirOwn: a droplet's private address is in the range of its region's VPC, and it
// answers at its public address, too.
func TestRegionsHaveNetworksOfTheirOwn(t *testing.T) {
	w := start(t, dosim.Options{})
	vpcs, _, err := w.api.VPCs.List(t.Context(), &godo.ListOptions{PerPage: 200})
	w.must(err)
	own, _, err := w.api.VPCs.Create(t.Context(), &godo.VPCCreateRequest{Name: "own", RegionSlug: "fra1"})
	w.must(err)
	check := func(v *godo.VPC, r *godo.DropletCreateRequest) {
		t.Helper()
		made, _, err := w.api.Droplets.Create(t.Context(), r)
		w.must(err)
		w.await("it to serve", func() bool { return w.view(made.ID).App == "serving" })
		d, _, err := w.api.Droplets.Get(t.Context(), made.ID)
		w.must(err)
		private, _ := d.PrivateIPv4()
		public, _ := d.PublicIPv4()
		if a, err := netip.ParseAddr(private); err != nil || !netip.MustParsePrefix(v.IPRange).Contains(a) || d.VPCUUID != v.ID {
			t.Errorf("%s in %s is in VPC %s", private, v.IPRange, d.VPCUUID)
		}
		if view := w.view(d.ID); view.Address != private || view.Public != public {
			t.Errorf("addresses %s and %s: %+v", private, public, view)
		}
		for _, address := range []string{private, public} {
			if status, _, err := w.ask("GET", address, "/", nil); err != nil || status != http.StatusOK {
				t.Errorf("%s: %d, %v", address, status, err)
			}
		}
	}
	for _, v := range vpcs {
		r := request("in-" + v.RegionSlug)
		r.Region = v.RegionSlug
		check(v, r)
	}
	r := request("in-own")
	r.Region, r.VPCUUID = "fra1", own.ID
	check(own, r)
}

// TestUnreachableRegion cuts a region off while a request is under way, and restores it.
func TestUnreachableRegion(t *testing.T) {
	w := start(t, dosim.Options{})
	far, near := w.servingIn("fra1", "far"), w.servingIn("nyc3", "near")
	slow := make(chan error, 1)
	go func() {
		_, _, err := w.ask("GET", far.Address, "/slow?ms=500", nil)
		slow <- err
	}()
	w.await("a request to arrive", func() bool { return w.view(far.ID).Requests == 1 })
	for range 2 { // the same again changes nothing
		w.must(w.admin.SetNetwork(t.Context(), "fra1", dosim.Network{Unreachable: true}))
	}
	later := w.servingIn("fra1", "later")
	for range 2 {
		for _, address := range []string{far.Address, far.Public, later.Address, later.Public} {
			if !w.timesOut(address) {
				t.Errorf("%s can be reached", address)
			}
		}
	}
	if w.timesOut(near.Address) {
		t.Error("another region cannot be reached")
	}
	select {
	case err := <-slow:
		t.Fatal("an answer left the region:", err)
	default:
	}
	d, _, err := w.api.Droplets.Get(t.Context(), far.ID)
	if err != nil || d.Status != "active" {
		t.Errorf("the API: %+v, %v", d, err)
	}

	w.must(w.admin.SetNetwork(t.Context(), "fra1", dosim.Network{}))
	if err := <-slow; err != nil {
		t.Error("the request that was under way:", err)
	}
	for _, address := range []string{far.Address, far.Public, later.Address, later.Public} {
		if status, _, err := w.ask("GET", address, "/", nil); err != nil || status != http.StatusOK {
			t.Errorf("%s after it: %d, %v", address, status, err)
		}
	}
	if err := w.admin.SetNetwork(t.Context(), "mars1", dosim.Network{}); err == nil {
		t.Error("an unknown region was taken")
	}
}

// TestRegionThatOneClientCannotReach tells clients apart by their addresses, as the load balancers of a cluster.
func TestRegionThatOneClientCannotReach(t *testing.T) {
	w := start(t, dosim.Options{})
	d := w.servingIn("fra1", "far")
	lost, fine := w.sim.DropletPrefix()+".255.1", w.sim.DropletPrefix()+".255.2"
	client := func(from string) *http.Client {
		dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}, Timeout: 300 * time.Millisecond}
		transport := &http.Transport{DialContext: dialer.DialContext, ResponseHeaderTimeout: 300 * time.Millisecond}
		t.Cleanup(transport.CloseIdleConnections)
		return &http.Client{Transport: transport}
	}
	kept := client(lost) // has an open connection by the time of the outage
	reaches := func(c *http.Client) bool {
		res, err := c.Get("http://" + net.JoinHostPort(d.Public, itoa(w.sim.DropletPort())))
		if err != nil {
			return false
		}
		_, _ = io.Copy(io.Discard, res.Body)
		_ = res.Body.Close()
		return true
	}
	w.await("the first answer", func() bool { return reaches(kept) })
	for _, from := range []string{lost, fine, lost} {
		w.must(w.admin.SetNetwork(t.Context(), "fra1",
			dosim.Network{Unreachable: true, From: []netip.Addr{netip.MustParseAddr(from)}}))
		if reaches(client(from)) {
			t.Errorf("%s reaches it", from)
		}
		other := map[string]string{lost: fine, fine: lost}[from]
		w.await(other+" to reach it", func() bool { return reaches(client(other)) })
	}
	if reaches(kept) {
		t.Error("an open connection is not affected")
	}
	w.must(w.admin.SetNetwork(t.Context(), "fra1", dosim.Network{}))
	w.await("all to reach it", func() bool { return reaches(kept) && reaches(client(lost)) })
	for _, wrong := range []dosim.Network{
		{From: []netip.Addr{netip.MustParseAddr(lost)}}, {Unreachable: true, From: []netip.Addr{netip.IPv6Loopback()}},
		{Unreachable: true, From: []netip.Addr{netip.MustParseAddr(lost), netip.MustParseAddr(lost)}},
	} {
		if err := w.admin.SetNetwork(t.Context(), "fra1", wrong); err == nil {
			t.Errorf("%+v was taken", wrong)
		}
	}
}

// TestUnreachableRegionOnAnotherNetwork has listeners that are not the machine's, such as those of a test in memory: there
// connections are accepted, and stay silent.
func TestUnreachableRegionOnAnotherNetwork(t *testing.T) {
	type other struct{ net.Listener }
	w := start(t, dosim.Options{Listen: func(address string) (net.Listener, error) {
		l, err := net.Listen("tcp4", address)
		return other{l}, err
	}})
	d := w.servingIn("fra1", "far")
	answered := make(chan error, 1)
	w.must(w.admin.SetNetwork(t.Context(), "fra1", dosim.Network{Unreachable: true}))
	go func() {
		_, _, err := w.ask("GET", d.Address, "/", nil)
		answered <- err
	}()
	if w.timesOut(d.Address) {
		t.Error("a connection timed out")
	}
	select {
	case err := <-answered:
		t.Error("answered:", err)
	case <-time.After(50 * time.Millisecond):
	}
	w.must(w.admin.SetNetwork(t.Context(), "fra1", dosim.Network{}))
	if err := <-answered; err != nil {
		t.Error(err)
	}
	one := dosim.Network{Unreachable: true, From: []netip.Addr{netip.MustParseAddr("127.0.0.1")}}
	if err := w.admin.SetNetwork(t.Context(), "fra1", one); err == nil {
		t.Error("clients without addresses were distinguished")
	}
	if _, _, err := w.ask("GET", d.Address, "/", nil); err != nil {
		t.Error("a change that was refused took effect:", err)
	}
}

// A simulator ends, and a droplet is deleted, while their region is unreachable.
func TestUnreachableDropletsEnd(t *testing.T) {
	w := start(t, dosim.Options{})
	first, _ := w.servingIn("fra1", "first"), w.servingIn("fra1", "second")
	w.must(w.admin.SetNetwork(t.Context(), "fra1", dosim.Network{Unreachable: true}))
	_, err := w.api.Droplets.Delete(t.Context(), first.ID)
	w.must(err)
	w.await("the first to be gone", func() bool { return w.exist() == 1 })
}

func TestLatencyOfARegion(t *testing.T) {
	const latency = 100 * time.Millisecond
	w := start(t, dosim.Options{})
	far, near := w.servingIn("fra1", "far"), w.servingIn("nyc3", "near")
	took := func(d dosim.DropletView) time.Duration {
		begun := time.Now()
		if status, _, err := w.ask("GET", d.Public, "/health", nil); err != nil || status != http.StatusOK {
			t.Errorf("%s: %d, %v", d.Name, status, err)
		}
		return time.Since(begun)
	}
	w.must(w.admin.SetNetwork(t.Context(), "fra1", dosim.Network{Latency: dosim.Duration(latency)}))
	if d := took(far); d < latency {
		t.Errorf("the far one took %s", d)
	}
	fastest := time.Hour
	for range 20 { // the machine may be busy
		fastest = min(fastest, took(near))
	}
	if fastest >= latency {
		t.Errorf("the near one took %s", fastest)
	}
	for _, wrong := range []dosim.Network{{Latency: -1}, {Latency: dosim.Duration(time.Hour)}} {
		if err := w.admin.SetNetwork(t.Context(), "fra1", wrong); err == nil {
			t.Errorf("%+v was taken", wrong)
		}
	}
}

func TestBehaviourOfARegion(t *testing.T) {
	w := start(t, dosim.Options{})
	w.must(w.admin.SetBehaviour(t.Context(), dosim.Selector{Region: "fra1"}, dosim.Behaviour{Unhealthy: true}))
	if far, near := w.servingIn("fra1", "far"), w.servingIn("nyc3", "near"); !far.Behaviour.Unhealthy || near.Behaviour.Unhealthy {
		t.Errorf("far: %+v, near: %+v", far.Behaviour, near.Behaviour)
	}
}

// TestDropletsServeHTTPS verifies the certificate of a droplet as a load balancer does, also after a restart.
func TestDropletsServeHTTPS(t *testing.T) {
	o := dosim.Options{
		DropletPort: freeport.Port(t), DropletTLSPort: freeport.Port(t), TLSNames: []string{"web.internal"},
		StateFile: filepath.Join(t.TempDir(), "state.json"),
	}
	first := start(t, o)
	d := first.serving("web-1")
	ca, err := first.admin.CA(t.Context())
	first.must(err)
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(ca) {
		t.Fatalf("CA: %q", ca)
	}
	check := func() {
		t.Helper()
		for _, name := range []string{"web-1", "web.internal", d.Address, d.Public} {
			transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: name}, ForceAttemptHTTP2: true}
			res, err := (&http.Client{Transport: transport}).Get("https://" + net.JoinHostPort(d.Public, itoa(o.DropletTLSPort)))
			if err != nil {
				t.Errorf("%s: %v", name, err)
				continue
			}
			_ = res.Body.Close()
			transport.CloseIdleConnections()
			if res.StatusCode != http.StatusOK || res.ProtoMajor != 2 || res.Header.Get("X-Droplet-Name") != "web-1" {
				t.Errorf("%s: %s %s", name, res.Proto, res.Status)
			}
		}
		if c, err := tls.Dial("tcp4", net.JoinHostPort(d.Public, itoa(o.DropletTLSPort)), &tls.Config{RootCAs: roots, ServerName: "other"}); err == nil {
			t.Error("the certificate is for another host, too")
			_ = c.Close()
		}
	}
	check()
	first.must(first.sim.Close())
	second := start(t, o)
	second.await("it to serve again", func() bool { return second.view(d.ID).App == "serving" })
	check()

	if _, err := start(t, dosim.Options{}).admin.CA(t.Context()); err == nil {
		t.Error("a simulator without HTTPS has a CA")
	}
	if err := (dosim.Options{DropletTLSPort: dosim.DefaultDropletPort}).Validate(); err == nil {
		t.Error("both ports are the same")
	}
}
