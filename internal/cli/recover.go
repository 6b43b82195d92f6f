package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
)

// Recovery is what `doproxy cluster recover` found of a member that does not run,
// and whether it changed that.
type Recovery struct {
	Dir     string `json:"directory"`
	Cluster string `json:"cluster"` // the store's id
	ID      string `json:"id"`      // the member's
	// Term and Index are of the last entry of its log. Without a log, Index is 0:
	// Others are not known then.
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
	// Others are the addresses of the members that it knows beside itself, as they
	// were before the recovery.
	Others []string `json:"others"`
	// Changed: the member goes on without the others.
	Changed bool `json:"changed"`
}

// JoinAnew is what to do with a node that has no log.
func (r Recovery) JoinAnew() string {
	return "rejoin this one: move " + r.Dir + " away, start its agent, then `doproxy cluster join`"
}

// ShowRecovery writes r as -o says. cmd is as for CheckOutput.
func ShowRecovery(cmd *cobra.Command, r Recovery) error {
	if session.FlagsOf(cmd).Output == "json" {
		r.Others = append([]string{}, r.Others...)
		return output.WriteJSON(cmd.OutOrStdout(), r)
	}
	_, err := io.WriteString(cmd.OutOrStdout(), recoveryText(r))
	return err
}

func recoveryText(r Recovery) string {
	who := fmt.Sprintf("This node is member %s of store %s.", r.ID, r.Cluster)
	if r.Index == 0 {
		return who + " It has no Raft log to recover from.\n" +
			"Recover a node that has one, and " + r.JoinAnew() + ".\n"
	}
	who += fmt.Sprintf(" Its last log entry has term %d, index %d.\n", r.Term, r.Index)
	if len(r.Others) == 0 {
		return who + "It is already the only member: there is nothing to recover.\n"
	}
	who += fmt.Sprintf("The other members: %s.\n", strings.Join(r.Others, ", "))
	if r.Changed {
		return who + "This node is now the only member. Start its agent, then rejoin the others: `doproxy cluster token` here, `doproxy " +
			"cluster join` there.\n"
	}
	return who + "\n" +
		"WARNING: recovery removes these members, and changes that only they had are lost. If a\n" +
		"majority is still running, you get two stores (split brain). If they are permanently lost\n" +
		"and no other node has a later entry, run this again with --yes. Nothing was changed.\n"
}
