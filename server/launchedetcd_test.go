package server_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"github.com/doproxy/doproxy/internal/model/etcdhealth"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// launchedEtcd describes a cluster whose etcd launch has installed.
type launchedEtcd struct {
	agents, voters int
	isOutdated     bool
	stored         inventory.LoadBalancers
}

func (e launchedEtcd) start(t *testing.T) *node {
	c := newCluster(t, 0)
	c.options.EtcdStatus = func(context.Context) etcdhealth.Status {
		return etcdhealth.Status{Members: slices.Repeat([]etcdhealth.Member{{IsVoter: true}}, e.voters)}
	}
	n := c.start("shop-lb-1")
	features := inventory.KnownFeatures()
	if e.isOutdated {
		features = 244 // that of aa59ee90
	}

	var txn inventory.Txn
	machines := &inventory.Machines{Cluster: "shop", ByName: map[string]inventory.Machine{}}
	for i := range e.agents {
		name := fmt.Sprintf("shop-lb-%d", i+1)
		machines.ByName[name] = inventory.Machine{Name: name, Phase: inventory.MachineActive}
		txn.Add(inventory.Put(keys, &inventory.Member{Name: name, LaunchedAs: "shop"}))
		c.report(&inventory.Node{Name: name, Version: "test", Features: features})
	}
	txn.Add(inventory.Put(keys, machines))
	txn.Add(inventory.Put(keys, &inventory.Settings{LoadBalancers: &e.stored}))
	c.commit(txn)
	return n
}

// checkRejection wants no error if there are no words.
func checkRejection(t *testing.T, err error, words ...string) {
	t.Helper()
	if len(words) == 0 && err != nil {
		t.Errorf("got %v, want no error", err)
	}
	for _, want := range words {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q in it", err, want)
		}
	}
}

func TestLoadBalancersOfLaunchedEtcd(t *testing.T) {
	three := launchedEtcd{agents: 3, voters: 3, stored: inventory.LoadBalancers{Count: 3}}
	outdated := launchedEtcd{agents: 3, voters: 3, isOutdated: true, stored: inventory.LoadBalancers{Count: 3, Disabled: true}}
	one := launchedEtcd{agents: 1, voters: 1, stored: inventory.LoadBalancers{Count: 1}}
	growing := launchedEtcd{agents: 1, voters: 3, stored: inventory.LoadBalancers{Count: 1}}
	oneOfThree := launchedEtcd{agents: 1, voters: 1, stored: inventory.LoadBalancers{Count: 3, Disabled: true}}
	const grow = "`doproxy launch --name shop --nodes 3`"

	for name, test := range map[string]struct {
		cluster launchedEtcd
		next    *pb.LoadBalancers
		want    []string
	}{
		"five":                       {three, &pb.LoadBalancers{Count: 5}, nil},
		"six":                        {three, &pb.LoadBalancers{Count: 6}, []string{"load_balancers.count", "6", "1 to 5"}},
		"Debian 12":                  {three, &pb.LoadBalancers{Image: "debian-12-x64"}, []string{"load_balancers.image", "debian-13-x64"}},
		"custom image":               {three, &pb.LoadBalancers{Image: "12345"}, nil},
		"on while outdated":          {outdated, &pb.LoadBalancers{Count: 3}, []string{"load_balancers.disabled", "shop-lb-1", "doproxy upgrade"}},
		"off while outdated":         {outdated, &pb.LoadBalancers{Count: 5, Disabled: true}, nil},
		"more than one member":       {one, &pb.LoadBalancers{Count: 3}, []string{"load_balancers.count", grow}},
		"on with a higher count":     {oneOfThree, &pb.LoadBalancers{Count: 3}, []string{"load_balancers.count", grow}},
		"one member stays":           {one, &pb.LoadBalancers{Count: 1}, nil},
		"launch has added the other": {growing, &pb.LoadBalancers{Count: 3}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := test.cluster.start(t).cluster.UpdateSettings(t.Context(), &pb.UpdateSettingsRequest{
				Settings: &pb.Settings{LoadBalancers: test.next}, UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"load_balancers"}},
			})
			checkRejection(t, err, test.want...)
		})
	}
}

func TestDowngradeNamesReplacementOnEtcd(t *testing.T) {
	for isDisabled, want := range map[bool]int{false: 1, true: 0} {
		n := launchedEtcd{agents: 3, voters: 3, stored: inventory.LoadBalancers{Count: 3, Disabled: isDisabled}}.start(t)
		store, err := pb.NewStoreServiceClient(n.conn).GetStore(t.Context(), &pb.GetStoreRequest{KnownFeatures: 244})
		if got := store.GetUnknownFeatures(); err != nil || len(got) != want {
			t.Errorf("with disabled: %t: got %q and %v, want %d features", isDisabled, got, err, want)
		}
	}
}

func TestReplaceNodesOfLaunchedEtcd(t *testing.T) {
	for members, want := range map[int][]string{1: {"one member"}, 2: nil} {
		n := launchedEtcd{agents: members, voters: members, stored: inventory.LoadBalancers{Count: members}}.start(t)
		_, err := n.control.ReplaceNodes(t.Context(), &pb.ReplaceNodesRequest{})
		checkRejection(t, err, want...)
	}
}

// Only Raft splits the API CA's secret between its members.
func TestLaunchedEtcdKeepsItsCAWithOneNode(t *testing.T) {
	n := launchedEtcd{agents: 3, voters: 3, stored: inventory.LoadBalancers{Count: 3}}.start(t)
	got := must(n.cluster.UpdateSettings(t.Context(), &pb.UpdateSettingsRequest{
		Settings:   &pb.Settings{LoadBalancers: &pb.LoadBalancers{Count: 1, MaxAge: durationpb.New(720 * time.Hour)}},
		UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"load_balancers"}},
	})).GetWarnings()

	for words, want := range map[string]bool{"API CA": false, "node replace": false, "--nodes 3": true} {
		if strings.Contains(fmt.Sprint(got), words) != want {
			t.Errorf("got the warnings %v, want %q in them: %t", got, words, want)
		}
	}
}
