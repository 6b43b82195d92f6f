package config

import (
	"cmp"
	"encoding/json"
	"net/netip"
	"strings"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
)

// Page is a text that HAProxy serves itself.
type Page struct{ Text, File string }

func newPage(text, configFile string) *Page {
	text = strings.TrimPrefix(text, "\uFEFF") // JSON parsers reject a byte order mark
	if text == "" {
		return nil
	}
	return &Page{Text: text, File: newSideFile(configFile, "page", ".txt", text).Path}
}

// ContentType returns the media type of the text: HTML, JSON or plain text.
func (p *Page) ContentType() string {
	switch text := strings.TrimSpace(p.Text); {
	case strings.HasPrefix(text, "<"):
		return "'text/html; charset=utf-8'"
	case strings.IndexAny(text, "{[") == 0 && json.Valid([]byte(text)):
		return "application/json"
	}
	return "'text/plain; charset=utf-8'"
}

// Maintenance is a page that clients get in place of a backend's servers.
type Maintenance struct {
	// IsOn can change without a reload.
	IsOn       bool          `option:"backend.maintenance.enabled" needs:"/maintenance" ignored:"error"`
	Page       *Page         `option:"backend.maintenance.page"`        // nil: a short text
	RetryAfter time.Duration `option:"backend.maintenance.retry_after"` // whole seconds; 0: 5 minutes
	// Allow are networks whose clients get through to the servers.
	Allow []netip.Prefix `option:"backend.maintenance.allow"`
}

func newMaintenance(p *inventory.Pool, configFile string) Maintenance {
	m := p.Backend.Maintenance
	if m == nil {
		return Maintenance{IsOn: p.IsInMaintenance()}
	}
	with := schema.WithDefaults(*m)
	return Maintenance{p.IsInMaintenance(), newPage(m.Page, configFile), time.Duration(with.RetryAfter), prefixes(m.Allow)}
}

// Seconds is the value of the header Retry-After.
func (m Maintenance) Seconds() int { return int(cmp.Or(m.RetryAfter, 5*time.Minute) / time.Second) }

func prefixes(networks []inventory.Network) (all []netip.Prefix) {
	for _, network := range networks {
		all = append(all, network.Prefix)
	}
	return all
}
