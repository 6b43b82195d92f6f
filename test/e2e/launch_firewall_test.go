package e2e

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/internal/testutil/rerun"
)

// machinePool is a TCP pool of one whole machine, so that firewalls filter its packets. It listens on ports 80 and 81.
const machinePool = `name: tcp
desired: 1
template:
  region: nyc3
  size: s-1vcpu-1gb
  image: debian-13-x64
  user_data: |
    #cloud-config
    packages: [nginx]
    write_files: [{path: /etc/nginx/conf.d/second.conf, content: "server { listen 81; return 200 second; }"}]
backend: {tcp_port: 1883, port: %d, access: [{allow: [0.0.0.0/0, '::/0']}]}
`

// checkFirewalls adds a TCP pool, probes its ports from outside and from a load balancer, and changes its port under load.
func (l *laptop) checkFirewalls(address string) {
	l.t.Helper()
	ctx, url := l.t.Context(), "http://"+address+":1883/"
	l.must("apply", "-f", l.write("tcp.yml", fmt.Sprintf(machinePool, 80)))
	l.hub.Run("curl", "-sSf", "--max-time", "10", url)
	droplets, _, err := l.cloud.API.Droplets.ListByTag(ctx, "doproxy-pool:tcp", nil)
	if err != nil || len(droplets) != 1 {
		l.t.Fatal(droplets, err)
	}
	public, _ := droplets[0].PublicIPv4()
	private, _ := droplets[0].PrivateIPv4()
	const probe = "timeout %d bash -c '</dev/tcp/%s/%d'; test $? = %d"
	const timedOut = 124
	for _, port := range []int{22, 80} {
		l.hub.Run("sh", "-c", fmt.Sprintf(probe, 1, public, port, timedOut))
	}
	_, balancer := l.cloud.Await(l.holder(address))
	balancer.Run("sh", "-c", fmt.Sprintf(probe, 10, private, 22, 0))
	balancer.Run("sh", "-c", fmt.Sprintf(probe, 1, private, 81, timedOut))

	request := []string{"-sSf", "--fail-early", "--max-time", "10"}
	for _, d := range l.balancers() {
		own, _ := d.PublicIPv4()
		request = append(request, "http://"+own+":1883/")
	}
	var isDone atomic.Bool
	var load sync.WaitGroup
	stop := func() { isDone.Store(true); load.Wait() }
	defer stop()
	load.Go(func() {
		rounds := 0
		for ; !isDone.Load(); rounds++ {
			if out, err := l.hub.Command(ctx, "curl", request...).CombinedOutput(); err != nil {
				rerun.Forbid(l.t, rerun.FailedRequest)
				l.t.Errorf("a request failed while the port changed: %v: %s", err, out)
			}
			time.Sleep(200 * time.Millisecond)
		}
		l.t.Logf("%d requests to each load balancer while the port changed", rounds)
	})
	l.must("apply", "-f", l.write("tcp.yml", fmt.Sprintf(machinePool, 81)))
	stop()
	if out := l.hub.Run("curl", "-sSf", "--max-time", "10", url); !strings.Contains(out, "second") {
		l.t.Errorf("the new port responds with %s", out)
	}
	l.must("scale", "tcp=0")
	l.must("pools", "delete", "tcp")
	if _, err := l.cloud.API.Tags.Delete(ctx, "doproxy-pool:tcp"); err != nil { // all clusters share it, so it outlives the pool
		l.t.Fatal(err)
	}
	eventually(l.t, "the pool's firewall and port are gone", func() error {
		time.Sleep(time.Second) // the account has a rate limit
		all, _, err := l.cloud.API.Firewalls.List(ctx, nil)
		if err == nil && (len(all) != 2 || strings.Contains(fmt.Sprint(all), `"1883"`)) {
			err = fmt.Errorf("the account has %v", all)
		}
		return err
	})
}

// createProject returns the ID of a new project.
func (l *laptop) createProject() string {
	l.t.Helper()
	p, _, err := l.cloud.API.Projects.Create(l.t.Context(), &godo.CreateProjectRequest{Name: "shop", Purpose: "Web Application"})
	if err != nil {
		l.t.Fatal(err)
	}
	return p.ID
}

// awaitProject waits until all droplets and reserved IPs are in a project.
func (l *laptop) awaitProject(id string) {
	l.t.Helper()
	have := l.account()
	want := slices.Concat(have["droplets"], have["addresses"])
	eventually(l.t, "everything is in the project", func() error {
		all, _, err := l.cloud.API.Projects.ListResources(l.t.Context(), id, nil)
		if err == nil && len(all) != len(want) {
			time.Sleep(time.Second) // the account has a rate limit
			err = fmt.Errorf("it has %v, want %v", all, want)
		}
		return err
	})
}
