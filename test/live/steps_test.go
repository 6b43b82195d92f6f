package live

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/digitalocean/godo"
)

// patience bounds a wait for which doproxy assumes no particular time.
const patience = 5 * time.Minute

// checks returns the test, in order.
func (r *run) checks() []check {
	noneLost := func(context.Context) error { return r.lost }
	all := []check{
		{assumption, "An invalid token gets 401", r.checkInvalidToken},
		{assumption, "A request without a token gets a JSON error with an id", r.checkErrorBody},
		{assumption, "A personal access token starts with dop_v1_", r.checkTokenPrefix},
		{assumption, "A usable account has the status active or warning, and a verified email address", r.checkStanding},
		{assumption, "Responses have RateLimit headers, and allow at least 5,000 requests an hour", r.checkRateLimit},
		{assumption, "A size's monthly price is 672 times its hourly price", r.checkPrice},
		{assumption, "The account reports its droplet and reserved IP limits, which are at least 3", r.checkLimits},
		{assumption, "The list of reserved IPv6 addresses is present and has a total, even if it is empty", r.checkIPv6List},
		{assumption, "The region offers debian-13-x64", r.checkImage},
		{assumption, "A tag can be created twice, and is listed without resources", r.checkEmptyTag},
		{assumption, "A create with an unknown size gets 422", r.checkUnknownSize},

		{step, "Launch three load balancers and two containers", r.launch},
		{assumption, "Lists filter by tag, and their pages have a total and a link to the next", r.checkPages},
		{assumption, "A listed tag counts its droplets", r.checkTagCount},
		{assumption, "A droplet's private address is in the range of its VPC", r.checkVPC},
		{assumption, "The API does not return user data", r.checkUserData},
		{assumption, "The metadata service has a droplet's ID, region and anchor IP", r.checkMetadata},
		{promise, "journalctl shows the agent's log on a new load balancer", r.checkJournal},
		{assumption, "A firewall applies by tag, and drops other connections", r.checkFirewall},
		{assumption, "Adding an SSH key twice gets 422", r.checkDuplicateKey},

		{step, "Create a droplet outside the cluster", r.createProbe},
		{assumption, "A new droplet can be read within 30 seconds", r.checkReadLag},
		{assumption, "A new droplet is listed by its tag within a minute", r.checkListLag},
		{assumption, "User data arrives encoded as UTF-8 twice", r.checkUserDataEncoding},
		{assumption, "A deleted droplet gets 404", r.checkDelete},
		{assumption, "More than 10 lists of SSH keys a minute get 429, while other requests succeed", r.checkKeyListLimit},

		{step, "Deploy another image", r.deploy},
		{promise, "No request fails during the deploy", noneLost},

		{step, "Power off the load balancer that has the reserved IP", r.powerOff},
		{assumption, "A reserved IP can be moved from a droplet that is powered off", r.checkMove},
		{step, "Fail over: the reserved IP serves again", r.awaitServing},
		{step, "Power the load balancer on, and wait until the cluster is healthy", r.powerOn},

		{step, "Replace that load balancer", r.replace},
		{promise, "No request fails during the replacement", noneLost},
		{assumption, "A droplet with monitoring has CPU, memory and load metrics", r.checkMetrics(r.poolTag(), true)},
		{assumption, "A droplet without monitoring has none", r.checkMetrics(r.balancerTag(), false)},

		{step, "Pause the cluster, so that its leader does not move the reserved IP back", r.pause},
	}
	return append(all, (&move{run: r, limit: assignmentLag}).checks()...)
}

func (r *run) pause(ctx context.Context) error {
	_, err := r.doproxy(ctx, "pause")
	return err
}

func (r *run) launch(ctx context.Context) error {
	if _, err := r.doproxy(ctx, "launch", "--yes", "--name", r.name, r.configFile()); err != nil {
		return err
	}
	addresses, err := list[godo.ReservedIP](ctx, r.account, "reserved_ips?", "reserved_ips")
	for _, ip := range addresses {
		if ip.Droplet != nil && strings.HasPrefix(ip.Droplet.Name, r.name) {
			r.address = ip.IP
			return errors.Join(r.awaitServing(ctx), r.awaitHealthy(ctx))
		}
	}
	return errors.Join(errors.New("no load balancer has a reserved IP"), err)
}

// visit requests the site on a new connection, and returns what identifies its release.
func (r *run) visit() (string, error) {
	response, err := newClient(10 * time.Second).Get("http://" + r.address + "/")
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return "", errors.New("the site responds with " + response.Status)
	}
	body, err := io.ReadAll(response.Body)
	return response.Header.Get("Server") + string(body), err
}

func (r *run) awaitServing(ctx context.Context) error {
	return await(ctx, patience, func() error {
		_, err := r.visit()
		return err
	})
}

func (r *run) awaitHealthy(ctx context.Context) error {
	return await(ctx, patience, func() error {
		out, err := r.doproxy(ctx, "status", "-o", "json")
		if err != nil {
			return err
		}
		var status struct {
			Health     struct{ State string }
			Nodes      []struct{}
			Conditions []struct{ Message string }
		}
		if err := json.Unmarshal([]byte(out), &status); err != nil {
			return err
		}
		return expect(status.Health.State == "healthy" && len(status.Nodes) == balancerCount,
			"the status is %s, with %d nodes: %v", status.Health.State, len(status.Nodes), status.Conditions)
	})
}

// changeUnderLoad runs a command while it sends up to ten requests a second, and sets r.lost.
func (r *run) changeUnderLoad(ctx context.Context, args ...string) error {
	var visitor sync.WaitGroup
	defer visitor.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	visitor.Go(func() {
		var errs []error
		sent := 0
		for ; sent == 0 || ctx.Err() == nil; sent++ {
			if _, err := r.visit(); err != nil {
				errs = append(errs, err)
			}
			time.Sleep(100 * time.Millisecond)
		}
		fmt.Printf("    %d of %d requests failed\n", len(errs), sent)
		r.lost = expect(len(errs) == 0, "%d of %d requests failed: %v", len(errs), sent, errs[:min(len(errs), 3)])
	})
	_, err := r.doproxy(ctx, args...)
	return err
}

func (r *run) deploy(ctx context.Context) error {
	old, err := r.visit()
	if err != nil {
		return err
	}
	if err := r.timeBoots(ctx, func() error { return r.changeUnderLoad(ctx, "deploy", r.name, r.nextImage) }); err != nil {
		return err
	}
	for range 10 {
		if got, err := r.visit(); err != nil || got == old {
			return errors.Join(errors.New("the deploy succeeded, but the site does not serve the new image"), err)
		}
	}
	return nil
}

// holder returns the run's load balancer that has the reserved IP.
func (r *run) holder(ctx context.Context) (godo.Droplet, error) {
	var body struct {
		IP struct{ Droplet godo.Droplet } `json:"reserved_ip"`
	}
	read := func() error { return r.account.get(ctx, "reserved_ips/"+r.address, &body) }
	if err := await(ctx, assignmentLag, read); err != nil { // a new or moved address may get 404
		return godo.Droplet{}, err
	}
	return body.IP.Droplet, expect(strings.HasPrefix(body.IP.Droplet.Name, r.name), "no load balancer has the reserved IP")
}

func (r *run) powerOff(ctx context.Context) (err error) {
	if r.victim, err = r.holder(ctx); err != nil {
		return err
	}
	return r.switchPower(ctx, "power_off", "off")
}

func (r *run) powerOn(ctx context.Context) error {
	if err := r.switchPower(ctx, "power_on", "active"); err != nil {
		return err
	}
	return r.awaitHealthy(ctx)
}

func (r *run) switchPower(ctx context.Context, action, status string) error {
	err := await(ctx, time.Minute, func() error { // a pending action causes 422
		return r.account.call(ctx, http.MethodPost, dropletPath(r.victim)+"/actions", object{"type": action}, nil)
	})
	if err != nil {
		return err
	}
	return r.awaitStatus(ctx, r.victim, status)
}

func (r *run) awaitStatus(ctx context.Context, d godo.Droplet, want string) error {
	return await(ctx, patience, func() error {
		var body struct{ Droplet godo.Droplet }
		if err := r.account.get(ctx, dropletPath(d), &body); err != nil {
			return err
		}
		return expect(body.Droplet.Status == want, "%s is %s, not %s", d.Name, body.Droplet.Status, want)
	})
}

func (r *run) replace(ctx context.Context) error {
	if err := r.changeUnderLoad(ctx, "node", "replace", "--yes", r.victim.Name); err != nil {
		return err
	}
	return errors.Join(r.awaitHealthy(ctx), await(ctx, patience, func() error {
		all, err := r.account.tagged(ctx, r.balancerTag())
		if err != nil {
			return err
		}
		remains := slices.ContainsFunc(all, func(d godo.Droplet) bool { return d.ID == r.victim.ID })
		return expect(len(all) == balancerCount && !remains, "there are %d load balancers; the old one remains: %t", len(all), remains)
	}))
}

func dropletPath(d godo.Droplet) string { return fmt.Sprint("droplets/", d.ID) }

func expect(holds bool, format string, args ...any) error {
	if holds {
		return nil
	}
	return fmt.Errorf(format, args...)
}
