package agent_test

import (
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/test/agenttest"
)

// reserve creates a reserved IP, and writes a file that uses it.
func (p pipeline) reserve() (address, file string) {
	ip, _, err := p.API.ReservedIPs.Create(p.Context(), &godo.ReservedIPCreateRequest{Region: "nyc3"})
	if err != nil {
		p.t.Fatal(err)
	}
	return ip.IP, writeFile(p.t, fmt.Sprintf("ingress: {reserved_ips: [%s]}", ip.IP))
}

// TestExitCodeContractForSettings is TestExitCodeContract for the ingress section.
//
//test:tier full (slow)
func TestExitCodeContractForSettings(t *testing.T) {
	const apply = "apply -f"
	for name, run := range map[string]func(p pipeline){
		"a reserved IP that the account lacks": func(p pipeline) {
			missing := writeFile(p.t, "ingress: {reserved_ips: [203.0.113.99]}")
			p.expectTwice(cli.ExitRefused, "the account has no reserved IP 203.0.113.99", apply, missing)
			p.expect(cli.ExitRefused, "no reserved IP", "restore --yes -f", missing)
			p.expect(cli.ExitTimeout, "no reserved IP", "apply --timeout 5s -f", missing)
			p.expect(cli.ExitOK, "", "apply --no-wait -f", missing)
			p.expect(cli.ExitOK, "", apply, p.file(formerImage))
			address, corrected := p.reserve()
			p.expect(cli.ExitOK, "", apply, corrected)
			if droplet, err := p.Cloud.Holder(p.Context(), address); err != nil || droplet == 0 {
				p.t.Errorf("apply has returned, and the address is at droplet %d: %v", droplet, err)
			}
		},
		"a domain that the account lacks": func(p pipeline) {
			file := writeFile(p.t, "ingress: {dns: [{domain: example.com, name: www}]}")
			p.expectTwice(cli.ExitRefused, "the account has no domain example.com", apply, file)
			asOwner(p.t, p.Cluster, http.MethodPost, "/v2/domains", `{"name":"example.com"}`)
			p.expect(cli.ExitOK, "", apply, file)
			if records, _, err := p.API.Domains.RecordsByType(p.Context(), "example.com", "A", nil); len(records) == 0 {
				p.t.Errorf("apply has returned, and the name has no record: %v", err)
			}
		},
		"a paused cluster": func(p pipeline) {
			p.Doproxy("pause", "--reason", "incident")
			p.expect(cli.ExitOK, "", apply, writeFile(p.t, "ingress: {max_header_kib: 32}"))
			_, file := p.reserve()
			p.expectTwice(cli.ExitRefused, "doproxy resume", apply, file)
			p.Doproxy("resume")
			p.expect(cli.ExitOK, "", apply, file)
		},
		"one HAProxy rejects an option": func(p pipeline) {
			p.Nodes[1].HAProxy.RefuseChanges(errors.New("unknown keyword"))
			p.expectTwice(cli.ExitRefused, "unknown keyword", apply, writeFile(p.t, "ingress: {max_header_kib: 32}"))
			p.Nodes[1].HAProxy.RefuseChanges(nil)
			p.expect(cli.ExitOK, "", apply, writeFile(p.t, "ingress: {max_header_kib: 16}"))
		},
		"another job replaces the section": func(p pipeline) {
			p.Nodes[1].HAProxy.SetDelay(10 * time.Second)
			defer p.meanwhile(apply, writeFile(p.t, "ingress: {max_header_kib: 16}"))()
			p.expect(cli.ExitStale, "another change", apply, writeFile(p.t, "ingress: {max_header_kib: 32}"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			agenttest.Run(t, agenttest.Options{Nodes: 2}, func(c *agenttest.Cluster) { run(pipeline{c, t}) })
		})
	}
}
