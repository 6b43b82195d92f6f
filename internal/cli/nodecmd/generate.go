package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/haproxy"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func (c *commands) generateCommand() *cobra.Command {
	var template string
	var builtIn, noCheck bool
	cmd := &cobra.Command{
		Use: "generate", GroupID: GroupCluster,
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
	render := c.run(func(s *session, _ []string) error {
		if template != "" {
			return s.renderTemplate(template, !noCheck)
		}
		res, err := s.Render(s.ctx, &doproxyv1.RenderRequest{})
		if err != nil {
			return err
		}
		return s.show(res, res.GetConfig())
	})
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case noCheck && template == "":
			return usage("--no-check requires --template FILE")
		case builtIn:
			_, err := io.WriteString(cmd.OutOrStdout(), haproxy.DefaultTemplate())
			return unwritten(nil, err)
		}
		return render(cmd, args)
	}
	return cmd
}

// renderTemplate prints what a template makes of the node's data.
func (s *session) renderTemplate(file string, check bool) error {
	s.op += " --template " + file
	t, err := haproxy.TemplateFile(file)()
	if err != nil {
		return err
	}
	res, err := s.GetTemplateData(s.ctx, &doproxyv1.GetTemplateDataRequest{})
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
		if err := s.checkRendering(data, content); err != nil {
			return err
		}
	}
	if warning := haproxy.TemplateWarning(t, data); warning != "" {
		s.noticef("warning: %s", warning)
	}
	for _, r := range haproxy.ReloadReasons(t, data, content) {
		s.noticef("adding servers to pool %s would require reloads, at most one every 2 s: %s", r.Backend, r.Reason)
	}
	return s.show(map[string]string{"config": string(content)}, string(content))
}

// checkRendering has the haproxy of this machine check a configuration.
func (s *session) checkRendering(data haproxy.Config, content []byte) error {
	binary := haproxy.FindBinary()
	if !filepath.IsAbs(binary) {
		s.noticef("not validated: haproxy is not installed on this machine (apt-get install haproxy)")
		return nil
	}
	err := haproxy.CheckRendering(s.ctx, binary, data, content)
	if refused, ok := errors.AsType[*haproxy.FileError](err); ok {
		return fmt.Errorf("haproxy rejects the rendered template: %s", strings.ReplaceAll(refused.Output, refused.File, "rendered configuration"))
	}
	return err
}
