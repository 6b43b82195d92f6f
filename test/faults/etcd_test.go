package faults

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/testutil/need"
)

// startEtcdMembers starts a member on each node, and returns the nodes' settings for them.
func (c *cluster) startEtcdMembers() string {
	for _, m := range c.network.machines() {
		c.startEtcdMember(m)
	}
	return `etcd: {endpoints: ["` + strings.Join(c.etcdEndpoints(), `", "`) + `"]}`
}

func (c *cluster) etcdEndpoints() (urls []string) {
	for _, m := range c.network.machines() {
		urls = append(urls, "http://"+m.Private.String()+":2379")
	}
	return urls
}

func (c *cluster) startEtcdMember(m dosim.Machine) {
	var peers []string
	for _, peer := range c.network.machines() {
		peers = append(peers, peer.Name+"=http://"+peer.Private.String()+":2380")
	}
	data := filepath.Join(c.dir, m.Name+".etcd")
	c.network.spawn(fmt.Sprintf("ip netns exec %[1]s %[2]s --name %[1]s --data-dir %[3]s --initial-cluster %[4]s "+
		"--listen-client-urls %[5]s:2379 --advertise-client-urls %[5]s:2379 --listen-peer-urls %[5]s:2380 --initial-advertise-peer-urls %[5]s:2380",
		m.Name, need.Built(c.t, "etcd"), data, strings.Join(peers, ","), "http://"+m.Private.String()), data+".log")
}

func (c *cluster) moveEtcdLeader(to *node) {
	etcdctl := fmt.Sprintf("ip netns exec %s %s --endpoints %s", to.Name, need.Built(c.t, "etcdctl"), strings.Join(c.etcdEndpoints(), ","))
	c.await(to.Name+" leads etcd", func() error {
		_, err := c.network.run(c.t.Context(), fmt.Sprintf("%[1]s move-leader $(%[1]s member list | grep %[2]s | cut -d, -f1)", etcdctl, to.Name))
		return err
	})
}
