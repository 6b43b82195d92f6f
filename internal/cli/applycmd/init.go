package applycmd

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/scaffold"
	"github.com/doproxy/doproxy/internal/cli/scaffold/manifest"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/container/registry"
	"github.com/doproxy/doproxy/inventory"
)

// initOptions configures init.
type initOptions struct {
	app  scaffold.App
	file string
	from string
	port int
}

func initCommand(c *session.CLI) *cobra.Command {
	var opts initOptions
	cmd := &cobra.Command{
		Use: "init [FILE]", GroupID: command.GroupPools, Short: "Write a first pool file for your application",
		Long: `Write a short, commented pool file for launch and apply. FILE is ` + config.DefaultPoolFile + ` by
default. In a terminal, init asks for the image and the domain, unless flags
give them. It never overwrites a file, and needs no cluster.

Run it in your application's folder. It reads the Dockerfile's port and health
check, and adds the usual settings of Rails, Django, Laravel, Next.js and
socket.io. It writes ` + scaffold.SchemaFile + `, with which editors complete keys,
and adds the files for secrets to .gitignore and .dockerignore.

It converts the first of these that it finds: fly.toml, App Platform's
.do/app.yaml, Kamal's config/deploy.yml, Heroku's Procfile, or a Docker Compose
file. It takes the port, health path, domains, variables, release command,
workers and jobs, and lists what it could not convert. It names the secrets,
and leaves out their values.`,
		Example: "  doproxy init\n  doproxy init --image ghcr.io/acme/shop:v1 --domain www.example.com\n" +
			"  doproxy init --from compose.production.yml\n" +
			"  doproxy init --image $DEMO_REGISTRY/app:v1    # for doproxy dev",
	}
	f := cmd.Flags()
	f.StringVar(&opts.app.Image, "image", "", "container `IMAGE` to run, such as nginx or ghcr.io/acme/shop:v1")
	f.StringVar(&opts.app.Domain, "domain", "", "`DOMAIN` to serve with HTTPS (default: any host, over HTTP)")
	f.IntVar(&opts.port, "port", 0, "`PORT` on which the application listens (default: detected)")
	f.StringVar(&opts.app.Name, "name", "web", "`NAME` of the pool")
	f.StringVar(&opts.app.Region, "region", config.DefaultRegion,
		"`REGION` of the droplets; without this flag, they follow the region that launch uses")
	f.StringVar(&opts.from, "from", "", "another tool's `FILE` to convert, or none (default: detected)")
	f.VarP((*command.OneFile)(&opts.file), "file", "f", "`FILE` to write, in place of the argument")
	command.CompleteWith(cmd, "image")
	command.CompleteWith(cmd, "domain")
	command.CompleteWith(cmd, "region")

	cmd.RunE = c.RunOffline(func(s *session.Session, _ []string) error {
		s.Op = "init"
		if !f.Changed("region") { // launch applies the default, so that the file also suits a cluster elsewhere
			opts.app.Region = ""
		}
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
		{"image", o.app.Image, checkImage}, {"domain", o.app.Domain, manifest.CheckDomain},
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
		o.file = config.DefaultPoolFile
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

// readSource reads the file that --from names, or else the one that the folder has.
func (o *initOptions) readSource() (warnings []string, err error) {
	switch o.from {
	case "none":
		return nil, nil
	case "":
		o.app.Source, warnings = manifest.Find(scaffold.Folder("."))
		return warnings, nil
	}

	name := filepath.Clean(o.from)
	if folder, err := os.Getwd(); err == nil {
		name = strings.TrimPrefix(name, folder+string(filepath.Separator))
	}
	if !filepath.IsLocal(name) {
		return nil, clierr.Usagef("--from %q is outside this folder: run init in the application's folder", o.from)
	}
	if o.app.Source, err = manifest.Read(scaffold.Folder("."), name); err != nil {
		return nil, clierr.Usagef("--from %v", err)
	}
	return nil, nil
}

// initFile asks for what the flags lack, and writes the pool file and its schema.
func initFile(s *session.Session, o *initOptions) error {
	warnings, err := o.readSource()
	if err != nil {
		return err
	}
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
	warnings = append(warnings, app.Detect(scaffold.Folder("."))...)
	for _, warning := range append(warnings, app.Check(o.file)...) {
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

	ignored := ignoreSecretFiles(s, app, o.file)
	return s.Show(newInitResult(app, o.file, schemaFile, ignored), initText(app, o.file, ignored))
}

// askForApp prompts for the image and the domain, unless they are set.
func askForApp(s *session.Session, app *scaffold.App) (err error) {
	s.In = bufio.NewReader(s.In) // keeps the second answer if both are pasted together
	if app.Image == "" {
		app.Image, err = ask(s, "Container image, such as nginx or ghcr.io/acme/shop:v1", checkImage)
	}
	needsDomain := app.Domain == "" && len(app.Source.Domains) == 0 && !app.Source.IsWorker
	if err == nil && app.Image != "" && needsDomain {
		app.Domain, err = ask(s, "Domain for HTTPS, such as www.example.com (Enter for none)", manifest.CheckDomain)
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
