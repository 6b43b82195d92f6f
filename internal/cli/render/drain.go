package render

import (
	"fmt"
	"strings"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// DrainForecast describes the dry run of a drain.
func DrainForecast(st output.Style, node string, m *doproxyv1.DrainNodeResponse) string {
	var b strings.Builder
	line := func(format string, args ...any) {
		b.WriteString(output.Wrap(fmt.Sprintf(format, args...), st.Width, "  ") + "\n")
	}
	line("Would drain %s.", node)
	var moving []*doproxyv1.ReservedIp
	for _, ip := range m.GetReservedIps() {
		if ip.GetError() == "" {
			moving = append(moving, ip)
		} else {
			line("Blocked: %s cannot move: %s", ip.GetAddress(), ip.GetError())
		}
	}
	if list := addressList(moving); list != "" {
		line("Would move %s to other nodes.", list)
	}
	if list := recordList(m.GetDnsRecords()); list != "" {
		line("Would remove %s.", list)
	}
	if n := m.GetSessions(); n > 0 {
		line("Would wait for %s.", view.Counted(n, "session"))
	}
	if why := view.FirstCondition(m.GetConditions()); why != "" {
		line("Blocked: %s", why)
	}
	if warning := m.GetRestartWarning(); warning != "" {
		line("Warning: %s", warning)
	}
	return b.String()
}

func addressList(ips []*doproxyv1.ReservedIp) string {
	list := lists.Map(ips, (*doproxyv1.ReservedIp).GetAddress)
	return strings.Join(list, ", ")
}

func recordList(records []*doproxyv1.DnsRecord) string {
	list := lists.Map(records, api.DNSRecordText)
	return strings.Join(list, ", ")
}
