package nodecmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/session"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func generateCommand(c *session.CLI) *cobra.Command {
	var template string
	var builtIn, noCheck bool
	cmd := &cobra.Command{
		Use: "generate", GroupID: command.GroupCluster,
		Short: "Print the rendered HAProxy configuration without applying it",
		Long: "Print the HAProxy configuration that the node would generate now, without applying it.\n\n" +
			"With --template, your template is rendered locally with the node's data and validated by\n" +
			"this machine's haproxy. Validation runs any Lua scripts that the configuration loads, as\n" +
			"your user. Warnings go to standard error.",
		Example: "  doproxy generate | diff /etc/haproxy/doproxy.cfg -\n" +
			"  doproxy generate --default-template > haproxy.tmpl\n" +
			"  doproxy generate --template haproxy.tmpl",
	}
	cmd.Flags().StringVar(&template, "template", "", "render this template with the node's data and validate it locally")
	cmd.Flags().BoolVar(&noCheck, "no-check", false, "with --template, skip validation by haproxy")
	cmd.Flags().BoolVar(&builtIn, "default-template", false, "print the built-in template as a starting point for your own")
	cmd.MarkFlagsMutuallyExclusive("template", "default-template")
	render := c.Run(func(s *session.Session, _ []string) error {
		if template != "" {
			return renderTemplate(s, template, !noCheck)
		}
		res, err := s.Render(s.Ctx, &doproxyv1.RenderRequest{})
		if err != nil {
			return err
		}
		return s.Show(res, res.GetConfig())
	})
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case noCheck && template == "":
			return clierr.Usagef("--no-check requires --template FILE")
		case builtIn:
			_, err := io.WriteString(cmd.OutOrStdout(), haproxy.DefaultTemplate())
			return clierr.WithWriteError(nil, err)
		}
		return render(cmd, args)
	}
	return cmd
}

// renderTemplate renders a template with the node's data and prints it.
func renderTemplate(s *session.Session, file string, check bool) error {
	s.Op += " --template " + file
	t, err := haproxy.TemplateFile(file)()
	if err != nil {
		return err
	}
	res, err := s.GetTemplateData(s.Ctx, &doproxyv1.GetTemplateDataRequest{})
	if err != nil {
		return err
	}
	var data haproxy.Config
	if err := json.Unmarshal([]byte(res.GetData()), &data); err != nil {
		return fmt.Errorf("this version of doproxy cannot decode the node's data: %w", err)
	}
	content, err := haproxy.Render(t, data)
	if err != nil {
		return err
	}
	if check {
		if err := checkRendering(s, data, content); err != nil {
			return err
		}
	}
	if warning := haproxy.TemplateWarning(t, data); warning != "" {
		s.Noticef("warning: %s", warning)
	}
	for _, r := range haproxy.ReloadReasons(t, data, content) {
		s.Noticef("adding servers to pool %s would require reloads, at most one every 2 s: %s", r.Backend, r.Reason)
	}
	return s.Show(map[string]string{"config": string(content)}, string(content))
}

// checkRendering validates a configuration with the local haproxy.
func checkRendering(s *session.Session, data haproxy.Config, content []byte) error {
	binary := haproxy.FindBinary()
	if !filepath.IsAbs(binary) {
		s.Noticef("not validated: haproxy is not installed on this machine (apt-get install haproxy)")
		return nil
	}
	err := haproxy.CheckRendering(s.Ctx, binary, data, content)
	if refused, ok := errors.AsType[*haproxy.FileError](err); ok {
		return fmt.Errorf("haproxy rejects the rendered template: %s", strings.ReplaceAll(refused.Output, refused.File, "rendered configuration"))
	}
	return err
}
