package cli

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/client"
)

// namedContext is a context in the form of -o json.
type namedContext struct {
	Name      string   `json:"name"`
	Current   bool     `json:"current"`
	Servers   []string `json:"servers"`
	TLS       bool     `json:"tls"`
	CAFile    *string  `json:"ca_file"`
	CertFile  *string  `json:"cert_file"`
	KeyFile   *string  `json:"key_file"`
	TokenFile *string  `json:"token_file"`
}

func contextJSON(x *client.Context, name string, current bool) namedContext {
	file := func(path string) *string {
		if path == "" {
			return nil
		}
		return &path
	}
	return namedContext{name, current, x.Servers, x.TLS, file(x.CAFile), file(x.CertFile), file(x.KeyFile), file(x.TokenFile)}
}

func (c *commands) contextListCommand() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List contexts", Example: "  doproxy context list\n  doproxy context list -o json | jq -r '.contexts[].name'",
		RunE: c.offline(func(s *session, _ []string) error {
			f, err := c.client().Contexts()
			if err != nil {
				return err
			}
			// The last one stands for none.
			all := []namedContext{}
			for _, name := range slices.Sorted(maps.Keys(f.Contexts)) {
				all = append(all, contextJSON(f.Contexts[name], name, name == f.Current))
			}
			all = append(all, contextJSON(&client.Context{Servers: []string{client.DefaultServer}}, client.Local, f.Current == ""))
			g := grid{st: s.style}
			if s.format == "table" {
				g.head = []string{"", "NAME", "SERVERS", "CREDENTIALS"}
			}
			for _, x := range all {
				mark := ""
				if x.Current {
					mark = "*"
				}
				g.add(mark, x.Name, clean(strings.Join(x.Servers, ",")), dash(clean(x.credentials())))
			}
			s.warnOverridden()
			return s.show(map[string]any{"file": c.client().ContextPath(), "contexts": all}, g.String())
		}),
	}
}

// credentials names what proves who calls.
func (x *namedContext) credentials() string {
	var files []string
	for _, file := range []*string{x.TokenFile, x.CertFile} {
		if file != nil {
			files = append(files, *file)
		}
	}
	return strings.Join(files, ", ")
}

func (c *commands) contextShowCommand() *cobra.Command {
	return &cobra.Command{
		Use: "show", Short: "Show the servers and credentials in use, and where they are set",
		Example: "  doproxy context show\n  doproxy context show -o json | jq -r .servers.value",
		RunE: c.offline(func(s *session, _ []string) error {
			via, err := c.client().Connection()
			if err != nil {
				return err
			}
			return s.showConnection(via)
		}),
	}
}

// settingJSON is a setting in the form of -o json.
type settingJSON struct {
	Value string `json:"value"`
	From  string `json:"from"`
}

func (s *session) showConnection(via *client.Connection) error {
	token := via.TokenFile
	if via.Token.Value != "" {
		token = client.Setting{From: via.Token.From} // the value is a secret
	}
	rows := []struct {
		name, key string
		client.Setting
	}{
		{"servers", "servers", via.Servers},
		{"authorities", "ca_file", via.CAFile},
		{"certificate", "cert_file", via.CertFile},
		{"its key", "key_file", via.KeyFile},
		{"token", "token", token},
	}
	if s.format == "json" {
		out := map[string]any{"context": nil, "tls": via.UsesTLS()}
		if via.Context != "" {
			out["context"] = via.Context
		}
		for _, row := range rows {
			out[row.key] = nil
			if row.Value != "" || row.key == "token" && via.TokenSource() != "" {
				out[row.key] = settingJSON{row.Value, row.From}
			}
		}
		return writeJSON(s.out, out)
	}
	g := grid{st: s.style}
	if s.format == "table" {
		g.head = []string{"", "VALUE", "FROM"}
	}
	g.add("context", dash(via.Context), "")
	for _, row := range rows {
		switch {
		case row.Value != "":
			g.add(row.name, clean(row.Value), clean(row.From))
		case row.key == "token" && via.TokenSource() != "":
			g.add(row.name, "(not shown)", row.From)
		}
	}
	fmt.Fprint(s.out, g.String())
	if unused := via.Unused(); unused != "" {
		s.noticef("%s", unused)
	}
	return nil
}
