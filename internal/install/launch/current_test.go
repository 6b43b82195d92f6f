package launch

import (
	"testing"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func TestAddressComesFromTheCluster(t *testing.T) {
	w, _ := launched(t)
	w.shell.edit(func() { w.shell.settings = &pb.Settings{Ingress: &pb.Ingress{ReservedIps: []string{"203.0.113.99"}}} })

	out, errs := w.must("--yes")
	checkCount(t, out, "http://203.0.113.99/", 1)
	checkCount(t, errs, "waiting for a response from http://203.0.113.99/", 1)
}

func TestCountAndSizeComeFromTheCluster(t *testing.T) {
	w, _ := launched(t)
	w.shell.edit(func() {
		w.shell.settings = &pb.Settings{LoadBalancers: &pb.LoadBalancers{Count: 4, Size: "s-2vcpu-4gb", Disabled: true}}
	})

	out, _ := w.must("--dry-run")
	checkCount(t, out, "doproxy-lb-4 (s-2vcpu-4gb, ", 1)
}
