package accesscmd

import (
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/ui/view"
)

func runAccessList(s *session.Session, _ []string) error {
	certificates, err := listCertificates(s)
	if err != nil {
		return err
	}
	tokens, err := listTokens(s)
	if err != nil {
		return err
	}

	result := map[string]any{"certificates": output.ProtoList(certificates), "tokens": output.ProtoList(tokens)}
	if len(certificates)+len(tokens) == 0 {
		return s.Show(result, "There are no client certificates or tokens. Invite a colleague with `doproxy access invite`.\n")
	}
	now := s.Options.Now()
	return s.Show(result, s.Style.Table(now, view.AccessTable(now, certificates, tokens), s.Format == "table"))
}

func accessCandidates(s *session.Session, args []string) []string {
	return append(subjectCandidates(s, args), tokenCandidates(s, args)...)
}
