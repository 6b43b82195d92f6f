package accesscmd

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/api/suggest"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/inventory"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// grant holds the flags that set the permissions of a new token or certificate.
type grant struct {
	name, role string
	pools      []string
	expires    string
}

// roleDescriptions are shown in shell completion.
var roleDescriptions = map[inventory.Role]string{
	inventory.RoleViewer:   "reads everything except secrets",
	inventory.RoleOperator: "scales pools, manages droplets and moves traffic",
	inventory.RoleAdmin:    "has full access",
}

// roleNames returns the assignable roles, least privileged first.
func roleNames() (words []string) {
	for _, role := range inventory.GrantedRoles {
		words = append(words, string(role))
	}
	return words
}

func addGrantFlags(cmd *cobra.Command, g *grant) {
	cmd.Flags().StringVar(&g.name, "name", "", "`NAME` of the user or program, such as ci or alice; shown in events and the audit log")
	addRoleFlags(cmd, g)
}

func addRoleFlags(cmd *cobra.Command, g *grant) {
	f := cmd.Flags()
	roles, uses := roleNames(), []string(nil)
	for _, role := range inventory.GrantedRoles {
		uses = append(uses, string(role)+"\t"+roleDescriptions[role])
	}
	f.StringVar(&g.role, "role", "", "`ROLE`: "+strings.Join(roles[:len(roles)-1], ", ")+" or "+roles[len(roles)-1])
	f.StringSliceVar(&g.pools, "pool", nil, "restrict access to this `POOL`; separate several with commas")
	command.CompleteWith(cmd, "role", uses...)
}

// check validates the flags and returns the role and the pools' resource names.
func (g *grant) check(op string) (role doproxyv1.Role, pools []string, err error) {
	if g.name == "" || g.role == "" {
		return role, nil, clierr.Usagef("%s: --name and --role are required, as in `doproxy %[1]s --name ci --role operator`", op)
	}
	if roles := roleNames(); !slices.Contains(roles, g.role) {
		return role, nil, clierr.Usagef("%s: --role %q: must be %s%s", op, g.role, strings.Join(roles, ", "), suggest.Question(g.role, roles))
	}
	for _, pool := range g.pools {
		pools = append(pools, output.PoolName(strings.TrimSpace(pool)))
	}
	return doproxyv1.Role(doproxyv1.Role_value["ROLE_"+strings.ToUpper(g.role)]), pools, nil
}

// parseLifetime parses a positive validity period such as 90d or 12h.
func parseLifetime(text string) (time.Duration, error) {
	const most = 36500 // days; well within the range of time.Duration
	life, err := inventory.ParseDuration(text)
	if count, ok := strings.CutSuffix(text, "d"); ok && err != nil {
		var days int
		if days, err = strconv.Atoi(count); errors.Is(err, strconv.ErrRange) && !strings.HasPrefix(count, "-") {
			days, err = most+1, nil
		}
		life = time.Duration(min(days, most+1)) * 24 * time.Hour
	}
	switch {
	case err != nil || life <= 0:
		return 0, fmt.Errorf("%q is not a duration: use a value such as 90d, 12h or 30m", text)
	case life > most*24*time.Hour:
		return 0, fmt.Errorf("%q is too long: at most %dd", text, most)
	}
	return life, nil
}

// revokeUnwritten revokes a credential whose secret could not be written, and returns the error to report.
func revokeUnwritten(s *session.Session, cause error, revoke func() error) error {
	f := &clierr.Failure{Op: s.Op, Err: fmt.Errorf("it could not be written, so it was revoked: %w", cause), Exit: clierr.ExitUnwritten}
	if err := revoke(); err != nil {
		f.Err = fmt.Errorf("it could not be written, so it is unusable: %w", errors.Join(cause, err))
		f.Fix = []string{"revoke it"}
	}
	return f
}
