package dropletcmd

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func printCommand(c *session.CLI) *cobra.Command {
	var pool string
	cmd := &cobra.Command{
		Use:   "list [POOL]",
		Short: "List the droplets behind the load balancers",
		Long: `List the inventory: as a table in a terminal, otherwise one line per droplet.

The number before each droplet is its index, which you can pass to doproxy droplet delete.`,
		Example: "  doproxy droplet list\n  doproxy droplet list web -o json",
	}
	cmd.Flags().StringVar(&pool, "pool", "", "")
	cmd.RunE = c.Run(func(s *session.Session, _ []string) error { return printDroplets(s, pool) })
	return cmd
}

func printDroplets(s *session.Session, pool string) error {
	list, err := s.Droplets(output.PoolName(pool))
	if err != nil {
		return err
	}
	now := s.Options.Now()
	shown := session.Listing{Time: now, Etag: list.GetEtag(), Names: make([]string, 0, len(list.GetDroplets()))}
	for _, d := range list.GetDroplets() {
		shown.Names = append(shown.Names, d.GetName())
	}
	if err := s.SaveListing(shown); err != nil {
		s.Warnf("cannot save this listing, so delete will not accept its indexes: %v", err)
	}
	if s.Format == "json" {
		return output.WriteJSON(s.Out, dropletsJSON(list))
	}
	pools, members := listedPools(s, pool), list.GetMembers()
	showsDroplets := len(list.GetDroplets()) > 0 || len(members) == 0
	if s.Format == "table" {
		var tables []string
		if showsDroplets || list.GetStoreError() != "" {
			tables = append(tables, render.DropletsTable(s.Style, now, list.GetDroplets(), pools, list.GetStoreError()))
			pools = nil // their problems are shown once
		}
		if len(members) > 0 {
			tables = append(tables, s.Style.Table(now, output.TableOf(members, view.PoolMemberColumns(members)), true),
				s.Style.Findings(now, render.ServerFindings(members, pools)))
		}
		s.Print(output.JoinParagraphs(tables...))
		return nil
	}
	if showsDroplets {
		s.Print(render.DropletsPlain(list.GetDroplets()))
	}
	for _, m := range members {
		s.Print(view.PoolMemberLine(output.Sanitized(m)))
	}
	if list.GetStoreError() != "" {
		s.Warnf("the store is unreachable; showing the last known inventory: %s", output.Sanitize(list.GetStoreError()))
	}
	for _, p := range pools {
		for _, line := range view.HeldLines(now, output.Sanitized(p)) {
			s.Warnf("%s", line)
		}
	}
	return nil
}

// listedPools returns the named pool, or all. Errors are ignored because the listing is useful without them.
func listedPools(s *session.Session, pool string) []*doproxyv1.Pool {
	pools, err := s.Pools()
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(pools, func(p *doproxyv1.Pool) bool { return pool != "" && p.GetName() != output.PoolName(pool) })
}

// dropletsJSON returns the JSON output of print, with an index for each droplet.
func dropletsJSON(list *doproxyv1.ListDropletsResponse) any {
	droplets := make([]json.RawMessage, len(list.GetDroplets()))
	for i, d := range list.GetDroplets() {
		droplets[i] = json.RawMessage(fmt.Sprintf(`{"index":%d,%s`, i, output.ProtoJSON(d)[1:]))
	}
	var members []json.RawMessage
	for _, m := range list.GetMembers() {
		members = append(members, output.ProtoJSON(m))
	}
	cost, _ := view.CostOf(list.GetDroplets())
	return struct {
		Etag       string            `json:"etag"`
		StoreError string            `json:"store_error"`
		CostHourly int64             `json:"cost_hourly_micros"`
		Droplets   []json.RawMessage `json:"droplets"`
		Members    []json.RawMessage `json:"members,omitempty"`
	}{list.GetEtag(), list.GetStoreError(), cost, droplets, members}
}
