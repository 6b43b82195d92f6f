package launch

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/container/registry/registrysim"
)

func TestCostIncludesPools(t *testing.T) {
	w, server := newWorld(t, dosim.Options{}), httptest.NewServer(registrysim.New(80))
	defer server.Close()
	w.registry = server.Listener.Addr().String()
	for template, want := range map[string]string{
		"container: {image: '" + w.registry + "/nginx'}":                             "the total is $0.0447 an hour, about $30 a month",
		"image: debian-13-x64, variants: [{size: s-1vcpu-1gb}, {size: s-2vcpu-4gb}]": "the total is up to $0.0982 an hour, about $66 a month",
		"image: debian-13-x64, variants: [{size: s-1vcpu-1gb}, {size: s-9vcpu-9gb}]": "the total is not known",
	} {
		out, _ := w.must("--dry-run", "--region", "nyc3", w.file("pools: [{name: web, min: 2, template: {region: nyc3, "+template+"}}]"))
		if !strings.Contains(out, want) || !strings.Contains(out, "about $18 a month") {
			t.Errorf("%s: want %q in\n%s", template, want, out)
		}
	}
}

func TestSizeWithoutMonthlyCap(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	w.fault(dosim.Fault{Kind: dosim.FaultEdit, Path: "/v2/sizes", Set: map[string]any{"sizes.*.price_hourly": 0.0348, "sizes.*.price_monthly": 25.89}})
	got, _ := w.must("--dry-run", w.file(poolOf("debian-13-x64")))
	for _, want := range []string{"about $78 a month", "about $129 a month"} {
		if !strings.Contains(got, want) {
			t.Errorf("got %s, want %q in it", got, want)
		}
	}
}
