package config

import (
	"net"
	"net/netip"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
	"github.com/doproxy/doproxy/inventory/schema"
)

// Backup says of which cluster a backup is, and when it was made (RFC 3339).
type Backup struct {
	Cluster string `json:"cluster,omitzero"`
	UID     string `json:"uid,omitzero"`
	Time    string `json:"time,omitzero"`
	// Nodes has the addresses of its load balancers, separated by spaces. They are in a comment, which earlier versions ignore.
	Nodes string `json:"-"`
}

// nodesLine matches what nodesComment writes.
var nodesLine = lazyregexp.New(`(?m)^# Load balancers: (.{1,1000})$`)

func nodesComment(addresses []string) string {
	if len(addresses) == 0 {
		return ""
	}
	return "# Load balancers: " + strings.Join(addresses, " ") + "\n"
}

// nodesOf returns Backup.Nodes for a file.
func nodesOf(data []byte) string {
	if line := nodesLine.FindSubmatch(data); line != nil {
		return string(line[1])
	}
	return ""
}

// ClientAddress returns the first address at which a node accepts clients, if one is known. urls are those of its binds.
func ClientAddress(publicIPv4 string, urls []string) []string {
	for _, text := range urls {
		_, bind, _ := strings.Cut(text, "://")
		host, port, err := net.SplitHostPort(bind)
		if host == "" || host == "*" || host == "0.0.0.0" {
			host = publicIPv4
		}
		if address, invalid := netip.ParseAddrPort(host + ":" + port); err == nil && invalid == nil {
			return []string{address.String()}
		}
	}
	return nil
}

// backupKey is what a backup has beside the keys of doproxy.yml.
const backupKey = "backup"

// recoveryKey is where a backup with secrets has the cluster's tokens, client certificates and protected droplets, as opaque text.
const recoveryKey = "recovery_data"

// FormatRecoveryData writes that text as a top-level key of a backup, which ParseDocument reads back.
func FormatRecoveryData(data string) []byte {
	if data == "" {
		return nil
	}
	return []byte(recoveryKey + ": " + text(data, indentation) + "\n")
}

// formerHead is how earlier versions said it, in a comment.
var formerHead = lazyregexp.New(`(?m)^# Backup of doproxy's pools and settings\.\n# cluster: (\S+)\n# uid: (\S+)\n# time: (\S+)$`)

var backupStart = lazyregexp.New(`(?m)^(` + backupKey + `:|# Backup of doproxy)`)

// hasBackupHead reports whether a file begins as a backup of any version does.
func hasBackupHead(data []byte) bool { return backupStart.Match(data[:min(len(data), 4096)]) }

// takeKey decodes a key that only backups have, and removes it from a document; nil if the document does not have it.
func takeKey[T any](p *problems, body *yaml.Node, key string) *T {
	for i := 0; i+1 < len(body.Content); i += 2 {
		if name, ok := keyOf(body.Content[i]); !ok || name != key {
			continue
		}
		value := new(T)
		(&decoder{problems: p}).value(key, body.Content[i+1], reflect.ValueOf(value).Elem(), new(schema.Field), 0)
		body.Content = slices.Delete(body.Content, i, i+2)
		return value
	}
	return nil
}

// backupOf returns what the head of a backup of an earlier version says; nil if a file has none.
func backupOf(data []byte) *Backup {
	if head := formerHead.FindSubmatch(data); head != nil {
		return &Backup{Cluster: string(head[1]), UID: string(head[2]), Time: string(head[3])}
	}
	return nil
}
