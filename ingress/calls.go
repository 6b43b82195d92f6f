package ingress

import (
	"context"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
)

// The control.Shares of DNS calls, which repeat for each name. Deletes have their own: they are the failover. Routine lists need none,
// since every other call goes before them.
const (
	shareDNSLists   = "DNS lists"
	shareDNSWrites  = "DNS writes"
	shareDNSDeletes = "DNS deletes"
)

// calls are those of a decision that depend on no write.
func (c *controller) calls(d Decision) (all []control.Call) {
	f := c.facts
	add := func(share string, call control.Call) {
		call.Share = share
		all = append(all, call)
	}
	for _, a := range d.Assigns {
		add("assigns", control.NewCallFor("assign reserved IP", a, f.StartAssign, c.sendAssign, f.EndAssign,
			"address", a.Address, "node", a.Node, "droplet", a.Droplet))
	}
	for _, a := range d.Gets {
		add("gets", control.NewCallFor("get reserved IP", a, f.StartGet, c.Reserved.ReservedIP, f.EndGet, "address", a))
	}
	if d.List {
		all = append(all, control.NewCall("list reserved IPs", f.StartList, c.Reserved.ReservedIPs, f.EndList))
	}
	for _, n := range d.Names {
		add(d.listShares[n.FQDN], control.NewCallFor("list DNS records", n, f.StartRecords, c.sendRecords, f.EndRecords, "name", n.FQDN))
	}
	for _, x := range d.Deletes {
		add(shareDNSDeletes, control.NewCallFor("delete DNS record", x, f.StartDelete, c.sendDelete, f.EndDelete,
			"name", x.FQDN, "id", x.Record.ID))
	}
	for _, x := range d.TTLs {
		add(shareDNSWrites, control.NewCallFor("set TTL of DNS record", x, f.StartTTL, c.sendTTL, f.EndTTL, "name", x.FQDN, "id", x.Record.ID))
	}
	return all
}

// create is the call that makes a DNS record whose intent is on record.
func (c *controller) create(x Create) control.Call {
	call := control.NewCallFor("create DNS record", x, c.facts.StartCreate, c.sendCreate, c.facts.EndCreate, "name", x.FQDN, "address",
		x.Address)
	call.Asked, call.Share = x.Asked, shareDNSWrites
	return call
}

func (c *controller) sendAssign(ctx context.Context, a Assign) (control.None, error) {
	return control.None{}, c.Reserved.Assign(ctx, a.Address, a.Droplet)
}

func (c *controller) sendRecords(ctx context.Context, n Name) ([]cloud.DNSRecord, error) {
	return c.DNS.Records(ctx, n.Domain, n.Name)
}

func (c *controller) sendDelete(ctx context.Context, x Change) (control.None, error) {
	return control.None{}, c.DNS.DeleteRecord(ctx, x.Domain, x.Record.ID)
}

func (c *controller) sendTTL(ctx context.Context, x Change) (control.None, error) {
	return control.None{}, c.DNS.SetTTL(ctx, x.Domain, x.Record)
}

func (c *controller) sendCreate(ctx context.Context, x Create) (cloud.DNSRecord, error) {
	return c.DNS.CreateRecord(ctx, x.Domain, x.wanted())
}
