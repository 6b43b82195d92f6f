package launch

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/cli"
)

// status is what a node says of its cluster, in the form of `doproxy status -o json`.
type status struct {
	UID        string       `json:"uid"`
	StoreError string       `json:"store_error"`
	Pools      []poolStatus `json:"pools"`
	Conditions []condition  `json:"conditions"`
	Nodes      []struct {
		Name string `json:"name"`
	} `json:"nodes"`
	DNSRecords []struct {
		Name string `json:"fqdn"`
	} `json:"dns_records"`
}

// ask runs a client command of this program at a node, as root there, through its Unix socket.
func (l *launcher) ask(ctx context.Context, r *remote, answer any, args ...string) error {
	opts := l.cli
	opts.Dial = r.dial
	getenv := opts.Getenv
	opts.Getenv = func(name string) string { // what is set for other clusters does not count
		if strings.HasPrefix(name, "DOPROXY_") && name != "DOPROXY_CLI_CONFIG" {
			return ""
		}
		return getenv(name)
	}
	data, err := cli.Call(ctx, opts, append([]string{"--context", "local"}, args...)...)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, answer)
}

// askTime is how long a node may take to say what it belongs to.
const askTime = "10s"

// statusOf returns what a node says of its cluster, or nil if it belongs to none yet.
func (l *launcher) statusOf(ctx context.Context, r *remote) *status {
	var s status
	if err := l.ask(ctx, r, &s, "status", "--events", "1", "--timeout", askTime); err != nil || s.UID == "" {
		return nil
	}
	return &s
}

// setupCommand is how `doproxy setup` runs on a machine. What an interrupted run left behind there ends first.
const setupCommand = "flock /run/lock/doproxy-launch /usr/bin/doproxy setup --yes --node "

const joinFlag = " --join"

// foundFlags are for the machine that begins the cluster. Other clusters in the account are no obstacle, since checkNotExisting has ruled
// out this one, and awaitPools waits for the pools once all machines have joined. An older --program does not have the flags.
const foundFlags = " $(/usr/bin/doproxy setup --help | grep -q -e --no-wait && echo --force --no-wait)"

// join has another machine join the cluster of a member.
func (l *launcher) join(ctx context.Context, r, member *remote) error {
	var made struct {
		Token string `json:"token"`
	}
	if err := l.ask(ctx, member, &made, "cluster", "token"); err != nil {
		return fmt.Errorf("cannot get a join token from %s: %w", member.name, err)
	}
	if !l.folder.machine(r.name).MustRejoin {
		return l.setUp(ctx, r, made.Token, joinFlag)
	}
	l.steps.Set(r.name, "joining the recovered store")
	if err := l.ask(ctx, r, &struct{}{}, "cluster", "join", made.Token); err != nil {
		return err
	}
	return l.folder.changeMachine(r.name, func(m *machineRecord) { m.MustRejoin = false })
}

// setUp runs `doproxy setup` on a machine, with a secret that nobody but it reads.
func (l *launcher) setUp(ctx context.Context, r *remote, secret, args string) error {
	l.steps.Set(r.name, "doproxy setup")
	if args != joinFlag {
		args = foundFlags + args
	}
	_, err := r.run(ctx, setupCommand+r.name+args, strings.NewReader(secret+"\n"), func(line string) {
		l.steps.Set(r.name, strings.TrimPrefix(line, r.name+": "))
	})
	if err != nil {
		return err
	}
	return l.folder.changeMachine(r.name, func(m *machineRecord) { m.IsReady = true })
}

// reserveIP gets the cluster's entry point, once: a droplet has at most one reserved IP, so that one whose answer was lost is found there.
func (l *launcher) reserveIP(ctx context.Context, founder int64) error {
	const place = "reserved IP"
	if err := l.folder.change(func(r *record) { r.Reserves = true }); err != nil {
		return err
	}
	l.steps.Set(place, "reserving")
	var address netip.Addr
	err := l.repeat(ctx, func() (err error) {
		if address, err = l.heldBy(ctx, founder); err == nil && !address.IsValid() {
			address, err = l.account.Reserve(ctx, founder)
		}
		return err
	})
	if err != nil {
		l.steps.Failed(place, err.Error())
		return cmp.Or(ctx.Err(), err)
	}
	l.steps.Done(place, address.String())
	return l.folder.change(func(r *record) { r.ReservedIP = address })
}

// heldBy returns the reserved IPv4 that a droplet has, if any.
func (l *launcher) heldBy(ctx context.Context, droplets ...int64) (netip.Addr, error) {
	all, err := l.account.ReservedIPs(ctx)
	if err != nil {
		return netip.Addr{}, err
	}
	for _, ip := range all {
		for _, id := range droplets {
			if ip.Address.Is4() && ip.Droplet == id && id != 0 {
				return ip.Address, nil
			}
		}
	}
	return netip.Addr{}, nil
}

// awaitVotes waits until the store survives the loss of as many load balancers as it can: a new member votes only after a while.
func (l *launcher) awaitVotes(ctx context.Context, member *remote) error {
	const place = "store"
	want := (min(len(l.machineNames()), maxVoters) - 1) / 2
	for deadline := time.Now().Add(answerTime); ; {
		var store struct {
			Tolerates int `json:"failure_tolerance"`
		}
		err := l.ask(ctx, member, &store, "cluster", "members")
		state := counted(store.Tolerates, "load balancer") + " may fail"
		switch {
		case err == nil && store.Tolerates >= want:
			l.steps.Done(place, state)
			return nil
		case time.Now().After(deadline):
			l.steps.Failed(place, state)
			return errors.New("not all load balancers are voters yet: see `doproxy cluster members`")
		case err == nil:
			l.steps.Set(place, state+" so far")
		}
		if err := l.pause(ctx); err != nil {
			return err
		}
	}
}

// answerTime is how long a new address may take to lead to a load balancer.
const answerTime = time.Minute

// awaitAnswer waits until HAProxy answers at an address, whatever it says.
func (l *launcher) awaitAnswer(ctx context.Context, url string) error {
	transport := &http.Transport{DialContext: l.dial, DisableKeepAlives: true}
	client := &http.Client{
		Transport: transport, Timeout: connectTime,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	for deadline := time.Now().Add(answerTime); ; {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
		if err != nil {
			return err
		}
		answer, err := client.Do(request)
		if err == nil {
			answer.Body.Close()
			return nil
		}
		if time.Now().After(deadline) {
			return err
		}
		if err := l.pause(ctx); err != nil {
			return err
		}
	}
}
