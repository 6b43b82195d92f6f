package launch

import (
	"net/netip"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/ui/view"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// addSites adds the pools' URLs and the DNS records that they need. s may be nil, and reserved zero.
func (out *outcome) addSites(s *pb.GetStatusResponse, reserved netip.Addr) {
	if s == nil {
		return
	}
	if reserved.IsValid() { // it comes first, because it is the one that has responded
		view.SetEntryAddress(s, reserved.String())
	}
	out.Sites = view.Sites(s)
	out.Records = view.RequiredRecords(s)

	https := s.GetSettings().GetIngress().GetHttps()
	out.ordersCertificates = https != nil && !https.GetCustomOnly()
}

func (l *launcher) showSites(out *outcome) {
	switch len(out.Sites) {
	case 0:
		l.console.Printf("  %s\n", out.URL)
	case 1:
		l.console.Printf("  %s\n", out.Sites[0].URL)
	default:
		l.console.Table(nil, lists.Map(out.Sites, func(site view.Site) []string { return []string{site.Pool, site.URL} }))
	}
	l.console.Printf("\n")
}

func (l *launcher) showRecords(out *outcome) {
	if len(out.Records) == 0 {
		return
	}
	advice := "Create these DNS records, unless they exist."
	if out.ordersCertificates {
		advice += " HTTPS works once they resolve."
	}
	l.console.Printf("%s\n", advice)
	l.console.Table(nil, lists.Map(out.Records, func(r view.Record) []string { return []string{r.Name, r.Type, r.Value} }))
}
