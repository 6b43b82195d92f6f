package safeguard

import (
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/inventory"
)

const (
	accessField = "backend.access"
	rulesField  = "backend.rules"
	emptyList   = "[]"
)

// HTTPSField and HSTSField are the keys of HTTPS and HSTS in the settings.
const (
	HTTPSField = "ingress.https"
	HSTSField  = "ingress.https.hsts"
)

// key is a safeguard that a file turns off by omitting it.
type key[T any] struct {
	field string
	off   string // the value that turns it off; empty if a file cannot write one
	// describe returns the subject of consequence, or "" if the safeguard is off.
	describe    func(*T) string
	consequence string
}

var settingsKeys = []key[inventory.Settings]{
	{
		field: HTTPSField, consequence: "is turned off: https:// requests fail unless haproxy.certificate covers them",
		describe: func(s *inventory.Settings) string { return when(s.Ingress.HTTPS != nil, "HTTPS") },
	},
	{
		field: HSTSField, off: "0s", consequence: "is turned off: browsers may connect over plain HTTP again",
		describe: func(s *inventory.Settings) string {
			return when(s.Ingress.HTTPS != nil && s.Ingress.HTTPS.HSTS > 0, "HSTS")
		},
	},
	{
		field: "ingress.trusted_proxies", off: emptyList,
		consequence: "will no longer be trusted: applications and rate limits see the proxy's address instead of the client's",
		describe:    func(s *inventory.Settings) string { return networks(s.Ingress.TrustedProxies) },
	},
	{
		field: "ingress.proxy_protocol", off: emptyList,
		consequence: "will no longer be trusted: connections that start with a PROXY protocol header will fail",
		describe:    func(s *inventory.Settings) string { return networks(s.Ingress.ProxyProtocol) },
	},
	{
		field: "ingress.max_connections_per_client", off: "0", consequence: "is removed",
		describe: func(s *inventory.Settings) string {
			limit := s.Ingress.MaxConnectionsPerClient
			return when(limit > 0, fmt.Sprintf("the limit of %d connections per client", limit))
		},
	},
	{
		field: "limits.cost_hourly", off: "0", consequence: "is removed",
		describe: func(s *inventory.Settings) string {
			return when(s.Limits.CostHourly > 0, "the limit of "+s.Limits.CostHourly.String()+" an hour")
		},
	},
}

var poolKeys = []key[inventory.Backend]{
	{
		field: accessField, off: emptyList, consequence: "is removed",
		describe: func(b *inventory.Backend) string { return when(len(b.Access) > 0, "every access rule") },
	},
	{
		field: "backend.https_only", off: "false", consequence: "is turned off: the pool may be served over plain HTTP",
		describe: func(b *inventory.Backend) string { return when(b.HTTPSOnly, "the redirect to HTTPS") },
	},
}

// IsField reports whether a removal can have this field.
func IsField(field string) bool {
	all := slices.Concat(OffInSettings(new(inventory.Settings)), OffInPool(new(inventory.Backend)))
	return slices.Contains(all, field)
}

// OffInSettings returns the fields of the safeguards that are off in the settings.
func OffInSettings(s *inventory.Settings) []string { return offFields(settingsKeys, s) }

// OffInPool returns the fields of the safeguards that are off in a pool.
func OffInPool(b *inventory.Backend) []string {
	fields := offFields(poolKeys, b)
	if len(b.Rules) == 0 { // it is not among poolKeys, because only the rules that deny are safeguards
		fields = append(fields, rulesField)
	}
	return fields
}

func offFields[T any](keys []key[T], value *T) (fields []string) {
	for _, k := range keys {
		if k.describe(value) == "" {
			fields = append(fields, k.field)
		}
	}
	return fields
}

func turnedOff[T any](keys []key[T], pool string, before, after *T) (all []Removal) {
	for _, k := range keys {
		subject := k.describe(before)
		if subject == "" || k.describe(after) != "" {
			continue
		}
		isPartOfHTTPS := k.field == HSTSField && slices.Contains(offFields(keys, after), HTTPSField)
		if !isPartOfHTTPS {
			all = append(all, Removal{Pool: pool, Field: k.field, Subject: subject, Consequence: k.consequence, IsOff: true, Off: k.off})
		}
	}
	return all
}

func when(isOn bool, text string) string {
	if isOn {
		return text
	}
	return ""
}

func networks(all []inventory.Network) string {
	const maxShown = 5
	return prose.List(lists.Map(all, inventory.Network.String), maxShown)
}
