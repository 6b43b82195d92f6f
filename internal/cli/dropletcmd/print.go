package dropletcmd

import (
	"encoding/json"
	"fmt"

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
	held, members := heldPools(s, pool), list.GetMembers()
	showsDroplets := len(list.GetDroplets()) > 0 || len(members) == 0
	if s.Format == "table" {
		var tables []string
		if showsDroplets || len(held) > 0 || list.GetStoreError() != "" {
			tables = append(tables, render.DropletsTable(s.Style, now, list.GetDroplets(), held, list.GetStoreError()))
		}
		if len(members) > 0 {
			tables = append(tables, s.Style.Table(now, output.TableOf(members, view.PoolMemberColumns(members)), true),
				s.Style.Findings(now, view.DropletFindings(members, nil)))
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
	for _, p := range held {
		for _, line := range view.HeldLines(now, output.Sanitized(p)) {
			s.Warnf("%s", line)
		}
	}
	return nil
}

// heldPools returns the pools whose creates are blocked. Errors are ignored because the listing is useful without them.
func heldPools(s *session.Session, pool string) (held []*doproxyv1.Pool) {
	pools, err := s.Pools()
	if err != nil {
		return nil
	}
	for _, p := range pools {
		if len(view.HeldLines(s.Options.Now(), p)) > 0 && (pool == "" || p.GetName() == output.PoolName(pool)) {
			held = append(held, p)
		}
	}
	return held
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
