package agent_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/test/agenttest"
)

func TestRevocationsSurviveSnapshots(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		empty := c.Store.Snapshot()
		for _, name := range []string{"kept", "leaked"} {
			c.Doproxy("token", "create", "--name", name, "--role", "admin")
		}
		c.PutRecord("certificates/ab", `{"serial":"ab","hash":"`+strings.Repeat("c", 64)+
			`","name":"alice","role":"admin","expires":"2100-01-01T00:00:00Z"}`)
		time.Sleep(time.Second)
		snapshot := c.Store.Snapshot()
		c.Doproxy("token", "revoke", "leaked")
		c.Doproxy("client-cert", "revoke", "alice")
		time.Sleep(time.Second)

		expect := func(when string, want ...string) {
			time.Sleep(20 * time.Second)
			st := c.State()
			got := slices.AppendSeq(slices.Sorted(st.Tokens.Keys()), st.Certificates.Keys())
			if !slices.Equal(got, want) {
				c.T().Errorf("%s: got credentials %v, want %v", when, got, want)
			}
		}
		c.Store.Restore(snapshot)
		expect("under a running agent", "kept")

		c.Store.Restore(empty)
		expect("a snapshot that is too old")
		for range 30 { // mirrors notice a restore by its lower revision
			c.PutRecord("ordinals/spare", `{"prefix":"spare","next":1}`)
		}
		time.Sleep(time.Second)
		c.Nodes[0].Stop()
		c.Store.Restore(snapshot)
		c.Nodes[0].Start()
		expect("the right snapshot, and a restart", "kept")

		c.Doproxy("token", "create", "--name", "leaked", "--role", "admin")
		expect("a name is reused", "kept", "leaked")
	})
}
