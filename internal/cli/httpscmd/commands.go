package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func (c *commands) httpsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "https", GroupID: GroupCluster,
		Short: "Show the TLS certificates of your sites",
		Long: `List the TLS certificates that clients are served, from ingress.https and from
haproxy.certificate: their CA, expiry and nodes, and why a name has none.`,
		Example: "  doproxy https\n  doproxy https -o json | jq -r '.certificates[] | select(.reason != \"\") | .host'",
		RunE: c.run(func(s *session, _ []string) error {
			res, err := s.ListSiteCertificates(s.ctx, &doproxyv1.ListSiteCertificatesRequest{})
			if err != nil {
				return err
			}
			all := res.GetCertificates()
			err = list(s, "certificates", all, view.CertificateColumns(s.opts.Now()), nil,
				"Automatic HTTPS is disabled. To enable it, set ingress.https and run `doproxy apply`.")
			for _, one := range all {
				if one.GetSkipReason() != "" {
					s.tell(clean(one.GetHost()+" gets no certificate: "+one.GetSkipReason()) + "\n")
				}
				if one.GetReason() != "" {
					s.tell(clean(one.GetHost()+": "+one.GetReason()) + "\n")
				}
			}
			return err
		}),
	}
	cmd.AddCommand(c.httpsRenewCommand(), c.httpsRevokeCommand())
	return cmd
}

// ordersText says for which hosts a change has certificates ordered.
func ordersText(hosts []string) string {
	if len(hosts) == 0 {
		return ""
	}
	return "  certificates to order: " + someHosts(hosts) + "\n"
}

// someHosts lists the first of many hosts.
func someHosts(hosts []string) string {
	const most = 10
	text := strings.Join(hosts[:min(len(hosts), most)], ", ")
	if more := len(hosts) - most; more > 0 {
		text += fmt.Sprintf(", and %d more", more)
	}
	return clean(text)
}
