package agent_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/cli"
)

func TestMembersDrainAfterReload(t *testing.T) {
	withMembers(t, 2, func(e *existing) {
		e.check(e.Cloud.SetBehaviour(e.Context(), dosim.Selector{Tag: "app"}, dosim.Behaviour{Slow: dosim.Duration(1900 * time.Millisecond)}))
		e.Await("no node has checked app-1", func() error {
			for _, n := range e.Nodes {
				n.Try("reload")
			}
			time.Sleep(300 * time.Millisecond)
			if s := e.State().WithUpstreams(); s.Reports().CountUp(s.Droplets.Get("app-1@shop")) > 0 {
				return errors.New("a node reports it as up")
			}
			return nil
		})
		e.expect("drain app-0", 0, "")
		e.check(e.serves("shop", "app-1"))
	})
}

func TestMembersDrainOutlastsAddressChange(t *testing.T) {
	withMembers(t, 2, func(e *existing) {
		a, b := e.servers[0].Address, e.servers[1].Address
		e.apply(0, "", memberPool("shop", fmt.Sprintf("addresses: [%s, %s]", a, b), ""))
		e.expect("drain app-0", cli.ExitNotFound, "exactly as listed")
		e.expect("drain "+a, 0, "")
		e.apply(0, "1 of 2", memberPool("shop", fmt.Sprintf(`addresses: ["%s:8080", %s]`, a, b), ""))
		e.check(e.serves("shop", b))
		e.expect("undrain "+a, 0, "")
		e.check(e.serves("shop", a, b))
	})
}

func TestMembersTagIgnoresCase(t *testing.T) {
	withMembers(t, 2, func(e *existing) {
		e.apply(0, "2 of 2", memberPool("cart", "tag: APP", ""))
		first, _, err := e.API.Droplets.Get(e.Context(), e.servers[0].ID)
		e.check(err)
		_, err = e.Cloud.SetFault(e.Context(),
			dosim.Fault{Kind: dosim.FaultEdit, Path: "/v2/droplets", Set: map[string]any{"droplets": []any{first}, "meta.total": 1}})
		e.check(err)
		time.Sleep(100 * time.Second)
		e.check(e.serves("cart", "app-0", "app-1"))
	})
}

func TestMembersErrorsNameTheCause(t *testing.T) {
	withMembers(t, 2, func(e *existing) {
		e.apply(0, "", memberPool("cart", "addresses: ["+e.servers[1].Address+"]", ""))
		e.expect("drain app-0 --pool cart", cli.ExitNotFound, "in pool shop, not in cart")
		for _, members := range []string{"{tags: [app]}", "[127.0.0.9]"} {
			_, errs, exit := e.Try("apply", "-f", e.file("{name: shop, members: "+members+"}"))
			if exit != cli.ExitUsage || strings.Contains(errs, "template.") {
				t.Errorf("members: %s: exit %d, want only an error about members:\n%s", members, exit, errs)
			}
		}
	})
}
