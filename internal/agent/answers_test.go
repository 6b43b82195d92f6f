package agent_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/test/agenttest"
)

// TestBadAnswers: whatever DigitalOcean, or something on the way, answers about the droplets, each of them serves on, and the status says
// what is wrong.
//
//test:tier full (slow)
func TestBadAnswers(t *testing.T) {
	ctx := context.Background() // that of t belongs to real time
	edit := func(set map[string]any) dosim.Fault { return dosim.Fault{Kind: dosim.FaultEdit, Set: set} }
	foreign := func(contentType, answer string) dosim.Fault {
		return dosim.Fault{Kind: dosim.FaultForeign, ContentType: contentType, Answer: answer}
	}
	const address = "droplets.*.networks.v4.*.ip_address"
	agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
		c.Doproxy("scale", "web=3")
		before, clients := c.Droplets("web"), c.StartClients("web")
		for _, x := range []struct {
			says  string
			fault dosim.Fault
		}{
			{"omits the private addresses of web-0, web-1, web-2", dosim.Fault{
				Kind: dosim.FaultEdit, Omit: []string{"droplets.*.networks", "droplets.*.status", "droplets.*.size"},
			}},
			{`private address "0.0.0.0" is not a valid host address`, edit(map[string]any{address: "0.0.0.0"})},
			{"the range of its VPC", edit(map[string]any{address: "127.0.0.1"})},
			{"an ordinal that the pool has not assigned yet", edit(map[string]any{"droplets.1.name": "web-9223372036854775806", "droplets.1.id": 7})},
			{"cloud: listing droplets", foreign("", "<html>Please log in</html>")},
			{"cloud: listing droplets", foreign("application/json", `{"droplets":[{`)},
			{"cloud: listing droplets", foreign("application/json", `{}`)},
		} {
			x.fault.Method, x.fault.Path = "GET", "/v2/droplets"
			if _, err := c.Cloud.SetFault(ctx, x.fault); err != nil {
				t.Fatal(err)
			}
			awaitStatus(c, x.says)
			time.Sleep(2 * time.Minute)
			if err := c.Cloud.ClearFaults(ctx); err != nil {
				t.Fatal(err)
			}
			c.Await("nothing is wrong", func() error {
				if standing := c.Conditions(); len(standing) > 0 || c.State().Report.CloudError != "" {
					return fmt.Errorf("%+v, %s", standing, c.State().Report.CloudError)
				}
				return nil
			})
			c.AwaitServing("web", 3)
		}
		if after := c.Droplets("web"); !slices.Equal(before, after) {
			t.Errorf("droplets %v, before %v", after, before)
		}
		if traffic := clients.Stop(); traffic.Failed > 0 || traffic.Answered == 0 {
			t.Errorf("clients noticed: %+v", traffic)
		}
	})
}

// TestTokenStaysSecret: an error of DigitalOcean that repeats the request's header brings the token into no record and nobody's status.
func TestTokenStaysSecret(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		c.Doproxy("scale", "web=2")
		for _, f := range []dosim.Fault{
			{Method: "POST", Path: "/v2/droplets", Status: 422}, {Method: "GET", Path: "/v2/droplets", Status: 403}, {Path: "/v2/droplets/*", Status: 500},
		} {
			f.Kind, f.Message = dosim.FaultError, "not with Authorization: Bearer "+agenttest.Token
			if _, err := c.Cloud.SetFault(c.Context(), f); err != nil {
				t.Fatal(err)
			}
		}
		c.Doproxy("scale", "web=3", "--no-wait")
		c.Doproxy("delete", "web-0", "--no-wait")
		awaitStatus(c, "Authorization: Bearer (hidden)")
		time.Sleep(10 * time.Minute)
		records, err := c.Store.List(c.Context(), "")
		if err != nil || len(records.KVs) == 0 {
			t.Fatal(records, err)
		}
		said := c.Doproxy("status", "--events", "100") + c.Doproxy("status", "-o", "json")
		for _, kv := range records.KVs {
			said += string(kv.Value)
		}
		if strings.Contains(said, agenttest.Token) {
			t.Errorf("the token is in\n%s", said)
		}
	})
}
