package live

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/digitalocean/godo"
)

// untested are the simulator's assumptions that a run cannot check cheaply, or without affecting the rest of the account.
var untested = []string{
	"More than 250 requests a minute get 429 with Retry-After",
	"A sold-out size or a full account gets 422, with a known message",
	"Deleting by tag deletes exactly the droplets that are listed for it",
	"A droplet has at most one reserved IPv6 address, which moves like an IPv4 one",
	"A create that gets 500 may or may not have created the droplet",
	"A locked account has the status locked, and cannot create droplets",
	"The token of `doctl auth login` starts with doo_v1_, and is short-lived",
	"Cloudflare's block page is not a JSON error with an id",
	"A load balancer can connect to a reserved IP of its own region, also one that it holds",
	"DNS records, projects and snapshots behave as documented",
	"The documented token scopes suffice (a passed run shows this if its token had no others)",
}

func (r *run) checkInvalidToken(ctx context.Context) error {
	return expectStatus(account{r.api, "invalid"}.get(ctx, "sizes", nil), http.StatusUnauthorized)
}

func (r *run) checkRateLimit(ctx context.Context) error {
	header, err := r.account.send(ctx, http.MethodGet, "sizes", nil, nil)
	if err != nil {
		return err
	}
	number := func(name string) int64 {
		n, _ := strconv.ParseInt(header.Get("RateLimit-"+name), 10, 64)
		return n
	}
	limit, remaining, reset := number("Limit"), number("Remaining"), number("Reset")
	return expect(limit >= 5000 && remaining > 0 && remaining < limit && time.Until(time.Unix(reset, 0)).Abs() < 2*time.Hour,
		"limit %d, remaining %d, reset %d", limit, remaining, reset)
}

func (r *run) checkPrice(ctx context.Context) error {
	s, err := r.findSize(ctx)
	if err != nil {
		return err
	}
	return expect(math.Abs(672*s.PriceHourly-s.PriceMonthly) < 0.01, "%s costs $%v an hour and $%v a month", s.Slug, s.PriceHourly, s.PriceMonthly)
}

func (r *run) checkImage(ctx context.Context) error {
	var body struct{ Image godo.Image }
	if err := r.account.get(ctx, "images/debian-13-x64", &body); err != nil {
		return err
	}
	return expect(body.Image.Status == "available" && slices.Contains(body.Image.Regions, r.region),
		"it is %s in %v", body.Image.Status, body.Image.Regions)
}

// probeName names the droplet and the tag that the test creates without doproxy.
func (r *run) probeName() string { return r.name + "-probe" }

func (r *run) checkEmptyTag(ctx context.Context) error {
	for range 2 {
		if err := r.account.call(ctx, http.MethodPost, "tags", object{"name": r.probeName()}, nil); err != nil {
			return err
		}
	}
	return r.awaitTagCount(ctx, r.probeName(), 0)
}

func (r *run) checkTagCount(ctx context.Context) error {
	return r.awaitTagCount(ctx, r.balancerTag(), balancerCount)
}

func (r *run) awaitTagCount(ctx context.Context, name string, want int) error {
	return await(ctx, time.Minute, func() error {
		tags, err := list[struct {
			Name      string
			Resources struct{ Count int }
		}](ctx, r.account, "tags?", "tags")
		for _, t := range tags {
			if t.Name == name {
				return expect(t.Resources.Count == want, "%s counts %d resources, not %d", name, t.Resources.Count, want)
			}
		}
		return errors.Join(fmt.Errorf("%s is not listed", name), err)
	})
}

func (r *run) probeRequest(size string) object {
	return object{"name": r.probeName(), "region": r.region, "size": size, "image": "debian-13-x64", "tags": []string{r.probeName()}}
}

func (r *run) checkUnknownSize(ctx context.Context) error {
	return expectStatus(r.account.call(ctx, http.MethodPost, "droplets", r.probeRequest("no-such-size"), nil), http.StatusUnprocessableEntity)
}

func (r *run) checkPages(ctx context.Context) error {
	var body struct {
		Droplets []godo.Droplet
		Links    struct{ Pages godo.Pages }
		Meta     godo.Meta
	}
	if err := r.account.get(ctx, "droplets?per_page=2&tag_name="+r.balancerTag(), &body); err != nil {
		return err
	}
	return expect(len(body.Droplets) == 2 && body.Meta.Total == balancerCount && body.Links.Pages.Next != "",
		"%d of %d droplets, and the next page is %q", len(body.Droplets), body.Meta.Total, body.Links.Pages.Next)
}

func (r *run) checkVPC(ctx context.Context) error {
	all, err := r.account.tagged(ctx, r.poolTag())
	if err != nil {
		return err
	}
	var body struct{ VPC godo.VPC }
	if err := r.account.get(ctx, "vpcs/"+all[0].VPCUUID, &body); err != nil {
		return err
	}
	private, _ := all[0].PrivateIPv4()
	address, _ := netip.ParseAddr(private)
	network, _ := netip.ParsePrefix(body.VPC.IPRange)
	return expect(network.Contains(address), "%q is not in %q", private, body.VPC.IPRange)
}

func (r *run) checkUserData(ctx context.Context) error {
	all, err := r.account.tagged(ctx, r.poolTag())
	if err != nil {
		return err
	}
	var body json.RawMessage
	if err := r.account.get(ctx, dropletPath(all[0]), &body); err != nil {
		return err
	}
	return expect(!strings.Contains(string(body), `"user_data":`), "a droplet has the member user_data")
}

func (r *run) checkMetadata(ctx context.Context) error {
	d, err := r.holder(ctx)
	if err != nil {
		return err
	}
	out, err := r.doproxy(ctx, "ssh", d.Name, `curl -fsS -m 10 -w '\n' '`+r.metadataURL()+`{id,region,interfaces/public/0/anchor_ipv4/address}'`)
	if err != nil {
		return err
	}
	got := strings.Fields(out)
	return expect(len(got) == 3 && got[0] == strconv.Itoa(d.ID) && got[1] == r.region && net.ParseIP(got[2]) != nil, "it has %q", got)
}

func (r *run) checkJournal(ctx context.Context) error {
	d, err := r.holder(ctx)
	if err != nil {
		return err
	}
	out, err := r.doproxy(ctx, "ssh", d.Name, "journalctl --quiet --unit doproxy --lines 5")
	if err != nil {
		return err
	}
	return expect(strings.Contains(out, "doproxy"), "it shows %q", out)
}

// checkFirewall connects to a pool droplet's SSH port, which only load balancers may reach.
func (r *run) checkFirewall(ctx context.Context) error {
	all, err := r.account.tagged(ctx, r.poolTag())
	if err != nil {
		return err
	}
	if _, err := r.doproxy(ctx, "ssh", all[0].Name, "true"); err != nil {
		return err
	}
	address, _ := all[0].PublicIPv4()
	if address == "" {
		return errors.New("the droplet has no public address")
	}
	conn, err := net.DialTimeout("tcp", net.JoinHostPort(address, "22"), 5*time.Second)
	if err == nil {
		conn.Close()
		return errors.New("port 22 is open to this machine")
	}
	return expect(os.IsTimeout(err), "the connection was not dropped: %v", err)
}

func (r *run) clusterKey(ctx context.Context) (godo.Key, error) {
	keys, err := list[godo.Key](ctx, r.account, "account/keys?", "ssh_keys")
	for _, k := range keys {
		if strings.HasPrefix(k.Name, r.name) {
			return k, nil
		}
	}
	return godo.Key{}, errors.Join(errors.New("the cluster's SSH key is not listed"), err)
}

func (r *run) checkDuplicateKey(ctx context.Context) error {
	key, err := r.clusterKey(ctx)
	if err != nil {
		return err
	}
	err = r.account.call(ctx, http.MethodPost, "account/keys", object{"name": r.probeName(), "public_key": key.PublicKey}, nil)
	return expectStatus(err, http.StatusUnprocessableEntity)
}

func (r *run) createProbe(ctx context.Context) error {
	key, err := r.clusterKey(ctx)
	if err != nil {
		return err
	}
	request := r.probeRequest(dropletSize)
	request["ssh_keys"] = []int{key.ID} // or else DigitalOcean sends a root password by email
	request["user_data"] = probeUserData
	var body struct{ Droplet godo.Droplet }
	err = r.account.call(ctx, http.MethodPost, "droplets", request, &body)
	r.probe, r.probed = body.Droplet, time.Now()
	return err
}

func (r *run) checkReadLag(ctx context.Context) error {
	return await(ctx, 30*time.Second-time.Since(r.probed), func() error { return r.account.get(ctx, dropletPath(r.probe), nil) })
}

func (r *run) checkListLag(ctx context.Context) error {
	return await(ctx, time.Minute-time.Since(r.probed), func() error {
		_, err := r.account.tagged(ctx, r.probeName())
		return err
	})
}

func (r *run) checkDelete(ctx context.Context) error {
	if err := r.awaitStatus(ctx, r.probe, "active"); err != nil {
		return err
	}
	path := dropletPath(r.probe)
	if err := await(ctx, time.Minute, func() error { return r.account.call(ctx, http.MethodDelete, path, nil, nil) }); err != nil {
		return err
	}
	return await(ctx, patience, func() error { return expectStatus(r.account.get(ctx, path, nil), http.StatusNotFound) })
}

func (r *run) checkMove(ctx context.Context) error {
	return await(ctx, patience, func() error {
		d, err := r.holder(ctx)
		return errors.Join(err, expect(d.ID != r.victim.ID, "%s still has it", r.victim.Name))
	})
}

// checkMetrics returns a check of whether the oldest droplet with a tag has the metrics that autoscaling reads.
func (r *run) checkMetrics(tag string, want bool) func(context.Context) error {
	return func(ctx context.Context) error {
		return await(ctx, patience, func() error {
			all, err := r.account.tagged(ctx, tag)
			if err != nil {
				return err
			}
			d, now := slices.MinFunc(all, func(a, b godo.Droplet) int { return a.ID - b.ID }), time.Now().Unix()
			for _, name := range []string{"cpu", "memory_available", "memory_total", "load_1"} {
				var body struct{ Data struct{ Result []any } }
				path := fmt.Sprintf("monitoring/metrics/droplet/%s?host_id=%d&start=%d&end=%d", name, d.ID, now-600, now)
				if err := r.account.get(ctx, path, &body); err != nil {
					return err
				}
				if n := len(body.Data.Result); (n > 0) != want {
					return fmt.Errorf("%s has %d series for %s", d.Name, n, name)
				}
			}
			return nil
		})
	}
}
