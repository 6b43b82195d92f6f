package applycmd

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/scaffold"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/container/registry"
	"github.com/doproxy/doproxy/inventory"
)

const defaultPoolFile = "pools.yml"

// initOptions configures init.
type initOptions struct {
	app  scaffold.App
	file string
	port int
}

func initCommand(c *session.CLI) *cobra.Command {
	var opts initOptions
	cmd := &cobra.Command{
		Use: "init [FILE]", GroupID: command.GroupPools, Short: "Write a first pool file for your application",
		Long: `Write a short, commented pool file for launch and apply. FILE is ` + defaultPoolFile + ` by
default. In a terminal, init asks for the image and the domain, unless flags
give them. It never overwrites a file, and needs no cluster.

Run it in your application's folder. It reads the port from the Dockerfile, and
adds the usual settings of Rails, Django and Next.js. It also writes
` + scaffold.SchemaFile + `, with which editors complete keys.`,
		Example: "  doproxy init\n  doproxy init --image ghcr.io/acme/shop:v1 --domain www.example.com\n" +
			"  doproxy init --image $DEMO_REGISTRY/app:v1    # for doproxy dev",
	}
	f := cmd.Flags()
	f.StringVar(&opts.app.Image, "image", "", "container `IMAGE` to run, such as nginx or ghcr.io/acme/shop:v1")
	f.StringVar(&opts.app.Domain, "domain", "", "`DOMAIN` to serve with HTTPS (default: any host, over HTTP)")
	f.IntVar(&opts.port, "port", 0, "`PORT` on which the application listens (default: detected)")
	f.StringVar(&opts.app.Name, "name", "web", "`NAME` of the pool")
	f.StringVar(&opts.app.Region, "region", "nyc3", "`REGION` of the droplets")
	f.VarP((*command.OneFile)(&opts.file), "file", "f", "`FILE` to write, in place of the argument")
	command.CompleteWith(cmd, "image")
	command.CompleteWith(cmd, "domain")
	command.CompleteWith(cmd, "region")

	cmd.RunE = c.RunOffline(func(s *session.Session, _ []string) error {
		s.Op = "init"
		err := opts.check(f.Changed("port"))
		if err == nil {
			err = initFile(s, &opts)
		}
		if err != nil {
			return s.Fail(err)
		}
		return nil
	})
	return cmd
}

// check completes the options, and rejects bad ones before anything is asked.
func (o *initOptions) check(hasPort bool) error {
	if err := o.chooseFile(); err != nil {
		return err
	}
	for _, flag := range []struct {
		name, value string
		check       func(string) string
	}{
		{"image", o.app.Image, checkImage}, {"domain", o.app.Domain, checkDomain},
		{"name", o.app.Name, inventory.Checks["name"]}, {"region", o.app.Region, checkRegion},
	} {
		if problem := flag.check(flag.value); flag.value != "" && problem != "" {
			return clierr.Usagef("--%s %q %s", flag.name, flag.value, problem)
		}
	}

	o.app.Port = uint16(o.port)
	switch {
	case hasPort && (o.port < 1 || o.port > 65535):
		return clierr.Usagef("--port %d must be 1 to 65535", o.port)
	case registry.IsReservedPort(o.app.Port):
		return clierr.Usagef("--port %d is used by droplets for SSH or their status: choose another", o.port)
	}
	return nil
}

func (o *initOptions) chooseFile() error {
	if o.file == "" {
		o.file = defaultPoolFile
	}

	if extension := filepath.Ext(o.file); extension != ".yml" && extension != ".yaml" {
		return clierr.New(clierr.ExitUsage, fmt.Errorf("%q is not the name of a YAML file", o.file),
			"use a name such as web.yml; pass an image with --image")
	}
	if _, err := os.Lstat(o.file); err == nil {
		return clierr.New(clierr.ExitRefused, fmt.Errorf("%s already exists; nothing was changed", o.file),
			"edit that file, or name a new one with `doproxy init FILE`")
	}
	return nil
}

func checkImage(image string) string { return inventory.Checks["container_image"](image) }

func checkRegion(region string) string {
	if problem := inventory.Checks["slug"](region); problem != "" {
		return problem + ", such as nyc3 or fra1"
	}
	return ""
}

// checkDomain is the check of backend.hosts, for one name that can get a certificate without further settings.
func checkDomain(domain string) string {
	_, err := netip.ParseAddr(domain)
	isAddress := err == nil
	if isAddress || !strings.Contains(domain, ".") || strings.Contains(domain, "*") {
		return "must be one domain name, such as www.example.com"
	}
	return inventory.Checks["host"](domain)
}

// initFile asks for what the flags lack, and writes the pool file and its schema.
func initFile(s *session.Session, o *initOptions) error {
	app := &o.app
	if s.Format != "json" && s.Options.Interactive(s.In) {
		if err := askForApp(s, app); err != nil {
			return err
		}
	}
	if app.Image == "" {
		return clierr.New(clierr.ExitUsage, errors.New("no image is given; nothing was written"),
			"name your container image with --image, or try `doproxy init --image nginx`")
	}
	app.Domain = inventory.CanonicalHost(app.Domain) // as the application sees it in requests
	for _, warning := range app.Detect(os.DirFS(".")) {
		s.Warnf("%s", warning)
	}

	data, err := app.File()
	if err != nil {
		return err
	}
	schema, err := config.JSONSchema("pools")
	if err != nil {
		return err
	}
	if err := createFile(o.file, data); err != nil {
		return s.Fail(err, "name a new file in a folder that exists and that you can write to")
	}
	schemaFile := filepath.Join(filepath.Dir(o.file), scaffold.SchemaFile)
	if err := createFile(schemaFile, schema); err != nil && !errors.Is(err, fs.ErrExist) {
		s.Warnf("editors cannot complete keys: %v", err)
	}

	return s.Show(struct {
		File      string `json:"file"`
		Schema    string `json:"schema"`
		Framework string `json:"framework"`
		Port      uint16 `json:"port"`
	}{o.file, schemaFile, app.Framework.Name, app.Port}, initText(app, output.Sanitize(o.file)))
}

// askForApp prompts for the image and the domain, unless they are set.
func askForApp(s *session.Session, app *scaffold.App) (err error) {
	s.In = bufio.NewReader(s.In) // keeps the second answer if both are pasted together
	if app.Image == "" {
		app.Image, err = ask(s, "Container image, such as nginx or ghcr.io/acme/shop:v1", checkImage)
	}
	if err == nil && app.Image != "" && app.Domain == "" {
		app.Domain, err = ask(s, "Domain for HTTPS, such as www.example.com (Enter for none)", checkDomain)
	}
	return err
}

// ask prompts until the reply is empty or passes check.
func ask(s *session.Session, question string, check func(string) string) (string, error) {
	for {
		fmt.Fprintf(s.ErrOut, "%s: ", question)
		reply, err := s.ReadLine()
		if err != nil {
			fmt.Fprintln(s.ErrOut)
			return "", err
		}
		if reply == "" || check(reply) == "" {
			return reply, nil
		}
		s.Noticef("%q %s", reply, check(reply))
	}
}

// createFile writes a new file. It fails if the name is taken, even by a dangling link, and leaves no partial file.
func createFile(name string, data []byte) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644) //nolint:gosec // it has no secrets, and belongs in version control
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err = errors.Join(err, f.Close()); err != nil {
		_ = os.Remove(name)
	}
	return err
}

// initText says what was written, and what to do next.
func initText(app *scaffold.App, file string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "Wrote %s: pool %s runs %s in %s.\n", file, app.Name, app.Image, app.Region)
	if app.Framework.Name != "" {
		fmt.Fprintf(&b, "  It has the usual settings of %s.\n", app.Framework.Name)
	}
	if app.PortSource != "" {
		fmt.Fprintf(&b, "  The port is %d, %s.\n", app.Port, app.PortSource)
	}
	if f := app.Framework; f.Secret != "" {
		fmt.Fprintf(&b, "  %s needs secrets such as %s: set secrets_file in the file.\n", f.Name, f.Secret)
	}

	fmt.Fprintf(&b, "\nCreate a cluster for it:\n  doproxy launch %s\n", file)
	fmt.Fprintf(&b, "Or apply it to a cluster that you have:\n  doproxy apply -f %s\n", file)
	if app.Domain != "" {
		fmt.Fprintf(&b, "Then point %s at the cluster's IP address.\n", app.Domain)
	}
	return b.String()
}
