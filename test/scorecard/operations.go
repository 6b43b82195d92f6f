package scorecard

import (
	"net/http"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

// operations are good changes that are unusual in themselves, or that meet another change.
func operations() []*Situation {
	return []*Situation{
		{Name: "raise the timeout", Kinds: backends, NewBackend: "timeout: 2m"},
		{Name: "set the Host header", Kinds: backends, NewBackend: setsHost},
		{
			Name: "set the Host header, home page is 404", Kinds: backends, NewBackend: setsHost, Mix: api,
			Both: both(Rule{Path: "/", Status: 404}),
		},
		{Name: "add a host", Kinds: backends, script: addHost},
		{
			Name: "add basic auth", Kinds: backends, Ingress: "trusted_proxies: [192.0.2.99]", // a login over plain HTTP needs it
			NewBackend: `access: [{path: /admin, basic_auth: {alice: "$2y$05$lwyqtatRpuzvTXa2BAukr.JUmvc6Xi57y.f6AdXDCN0vMHfqGbnKO"}}]`,
		},
		{Name: "port and image together", Kinds: rollouts, script: changePortAndImage},
		{
			Name: "in maintenance", Kinds: []Kind{Deploy, Backend}, Backend: "maintenance: {enabled: true}",
			Mix: []Request{{Path: "/", Accepts: http.StatusServiceUnavailable}},
		},
		{
			Name: "spike from 2 to 7 droplets", Kinds: onlyDeploy, script: deployInSpike,
			Pool: "min: 2, max: 7, autoscaling: {mode: on, requests_per_second: 6}", Rates: []float64{1},
		},
		{Name: "two deploys 15 s apart", Kinds: onlyDeploy, script: after(15*time.Second, "deploy", "shop", "shop:other", "--no-wait")},
		{Name: "a secret, then a deploy", Kinds: onlyDeploy, script: changeSecretAndDeploy},
		{Name: "scale in during a deploy", Kinds: onlyDeploy, Pool: "min: 1, desired: 3", script: scaleInDuringDeploy},
		{Name: "no capacity for 40 s", Kinds: onlyDeploy, script: deployWithoutCapacity},
		{Name: "rollback by hand", Kinds: onlyDeploy, script: rollBackByHand},
		{
			Name: "migration and linked worker", Kinds: rollouts, Container: "release_command: [migrate]",
			New:        container(dosim.ContainerBehaviour{ReleaseTime: dosim.Duration(8 * time.Second)}),
			OtherPools: "- {name: jobs, worker: true, min: 1, template: {container: {from: shop, command: [work]}}}\n",
		},
		{Name: "shift in steps", Kinds: []Kind{Shift}, Rollout: "canary: {deadline: 5m}", Flags: []string{"--steps", "50"}},
	}
}

func (s *site) deploy() int { return s.doproxy("deploy", "shop", newImage) }

// after returns a script that deploys some time after another command.
func after(d time.Duration, command ...string) func(*site) int {
	return func(s *site) int {
		s.doproxy(command...)
		time.Sleep(d)
		return s.deploy()
	}
}

// applyChanged returns the command that applies the pool shop with other keys of its container.
func (s *site) applyChanged(image, containerKeys string) []string {
	changed, run := *s.run.Situation, s.run
	changed.Container = containerKeys
	run.Situation = &changed
	return s.applying("pools:\n" + run.pool("shop", image, "hosts: ["+Host+"]"))
}

func addHost(s *site) int {
	return s.doproxy(s.applying("pools:\n" + s.run.pool("shop", oldImage, "hosts: ["+Host+", www.shop.test]"))...)
}

func changePortAndImage(s *site) int { return s.doproxy(s.applyChanged(newImage, "port: 9090")...) }

func changeSecretAndDeploy(s *site) int {
	return after(5*time.Second, append(s.applyChanged(oldImage, "secrets: {DB: rotated}"), "--no-wait")...)(s)
}

func deployInSpike(s *site) int {
	const stream = 3
	s.clients.addVisitors(40, stream)
	return s.deploy()
}

func scaleInDuringDeploy(s *site) int {
	s.doproxy("deploy", "shop", newImage, "--no-wait")
	time.Sleep(20 * time.Second)
	s.doproxy("scale", "shop=1", "--no-wait")
	return s.doproxy("rollout", "status", "shop", "--follow")
}

func deployWithoutCapacity(s *site) int {
	_, err := s.Cloud.SetFault(s.Context(), dosim.Fault{Method: http.MethodPost, Path: "/v2/droplets", Kind: dosim.FaultCapacity})
	s.check(err)
	end := time.Now().Add(40 * time.Second)
	s.when(func() bool { return time.Now().After(end) }, func() { _ = s.Cloud.ClearFaults(s.Context()) })
	return s.deploy()
}

// rollBackByHand returns to the new release from a third one.
func rollBackByHand(s *site) int {
	s.deploy()
	s.doproxy("deploy", "shop", "shop:other")
	return s.doproxy("rollback", "shop")
}

func container(b dosim.ContainerBehaviour) App { return App{Droplet: dosim.Behaviour{Container: b}} }

// workers are releases of a worker pool, which has no clients.
func workers() []*Situation {
	connected := container(dosim.ContainerBehaviour{ConnectAfter: dosim.Duration(time.Second)})
	connectsLater := container(dosim.ContainerBehaviour{ConnectAfter: dosim.Duration(5 * time.Second)})
	unconnected := container(dosim.ContainerBehaviour{ConnectAfter: dosim.Duration(forever)})
	recycles := container(dosim.ContainerBehaviour{ExitAfter: dosim.Duration(20 * time.Second)})

	all := []*Situation{
		{Name: "worker with short polls", Both: &unconnected},
		{Name: "worker moves to another queue", Old: connected, New: connectsLater},
		{Name: "worker moves to short polls", Old: connected, New: unconnected},
		{Name: "worker exits with 0 every 20 s", Both: &recycles},
		{Name: "worker exits once at the start", New: crashesFor(time.Second)},
		{Name: "worker never connects", IsBad: true, Old: connected, New: unconnected},
		{Name: "worker crashes", IsBad: true, New: container(dosim.ContainerBehaviour{ExitCode: 1})},
	}
	all = append(all, checkedWorkers()...)
	for _, s := range all {
		s.Kinds = []Kind{Worker}
		s.Rates = []float64{0}
	}
	return all
}

// checkedWorkers are releases of a worker that has a health command.
func checkedWorkers() []*Situation {
	healthyAfter := func(d time.Duration) App { return container(dosim.ContainerBehaviour{HealthyAfter: dosim.Duration(d)}) }
	all := []*Situation{
		{Name: "worker passes its health command"},
		{Name: "worker passes its health command after 90 s", New: healthyAfter(90 * time.Second)},
		{Name: "queue is down for 5 minutes of a deploy", HasQueueOutage: true, script: deployDuringQueueOutage},
		{Name: "worker takes no jobs", IsBad: true, New: healthyAfter(forever)},
		{Name: "worker's health command hangs", IsBad: true, New: container(dosim.ContainerBehaviour{HealthHangs: true})},
		{Name: "worker's image lacks its health command", IsBad: true, New: container(dosim.ContainerBehaviour{HealthExitCode: 127})},
	}
	for _, s := range all {
		s.Container = "health_command: [check]"
	}
	return all
}

func deployDuringQueueOutage(s *site) int {
	setExitCode := func(code int) {
		for _, image := range []string{oldImage, newImage} {
			b := dosim.Behaviour{Container: dosim.ContainerBehaviour{HealthExitCode: code}}
			_ = s.Cloud.SetBehaviour(s.Context(), dosim.Selector{UserData: image}, b) // the behaviour is valid
		}
	}
	setExitCode(1)
	end := time.Now().Add(5 * time.Minute)
	s.when(func() bool { return time.Now().After(end) }, func() { setExitCode(0) })
	return s.deploy()
}
