package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
)

// Recovery is the result of `doproxy cluster recover` on a stopped member.
type Recovery struct {
	Dir     string `json:"directory"`
	Cluster string `json:"cluster"` // store ID
	ID      string `json:"id"`      // member ID
	// Term and Index identify the last log entry. Without a log, Index is 0 and Others is unknown.
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
	// Others lists the addresses of the other members before the recovery.
	Others []string `json:"others"`
	// Changed is true if the other members were removed.
	Changed bool `json:"changed"`
}

// JoinAnew returns instructions for rejoining a node that has no log.
func (r Recovery) JoinAnew() string {
	return "rejoin this one: move " + r.Dir + " away, start its agent, then `doproxy cluster join`"
}

// ShowRecovery prints r in the format of -o.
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
