package httpscmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/keyring/certchain"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// maxPEMBytes limits a file, which may have text around its PEM blocks.
const maxPEMBytes = 256 << 10

func httpsAddCommand(c *session.CLI) *cobra.Command {
	cmd := &cobra.Command{
		Use: "add FILE", Short: "Add or replace your own TLS certificate",
		Long: `Store a PEM certificate chain and its key in the cluster, and wait until all nodes
serve it. It replaces the certificates of all its names, and is never renewed
automatically. It asks before a wildcard replaces the automatic certificates of
other hosts, so a script needs --remove-safeguards for that. For certificates from
Let's Encrypt, see doproxy help tls.`,
		Example: "  doproxy https add origin.pem --key-file origin.key\n  doproxy https add chain-and-key.pem --dry-run",
	}
	var yes, dryRun, removesSafeguards bool
	command.RemoveSafeguardsFlag(cmd, &removesSafeguards)
	keyFile := cmd.Flags().String("key-file", "", "PEM `file` with the private key, unless FILE contains it")
	command.YesFlag(cmd, &yes)
	command.DryRunFlag(cmd, &dryRun, "check the certificate")
	shouldWait := command.WaitFlags(cmd)
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		if _, err := os.Stat(args[0]); errors.Is(err, fs.ErrNotExist) {
			return clierr.New(clierr.ExitUsage, fmt.Errorf("there is no file %q: https add takes the PEM file of your own certificate", args[0]),
				"for an automatic certificate, add the name to a pool's backend.hosts and enable ingress.https: see `doproxy help tls`")
		}
		chain, key, err := readPair(args[0], *keyFile)
		if err != nil {
			return err
		}
		req := &doproxyv1.AddCustomCertificateRequest{Chain: chain, PrivateKey: cmp.Or(key, chain), ValidateOnly: dryRun}
		req.RemoveSafeguards = removesSafeguards
		res, err := addCertificate(s, req, yes)
		if err != nil {
			return err
		}
		if res.GetHttpsEnabled() {
			s.Noticef("this turns on HTTPS: if your file has an ingress section, add `https: {custom_only: true}` to it")
		}
		verb := "Added"
		if dryRun {
			verb = "Would add"
		} else if err := awaitHosts(s, res.GetHosts(), shouldWait()); err != nil {
			return err
		}
		return s.Showf(res, "%s the certificate for %s. It expires on %s.\n", verb, hostList(res.GetHosts()),
			res.GetExpireTime().AsTime().Format(time.DateOnly))
	})
	return cmd
}

// readPair reads a chain and, if keyFile is not empty, its key.
func readPair(file, keyFile string) (chain, key string, err error) {
	chain, err = readPEM(file)
	if err == nil && keyFile != "" {
		key, err = readPEM(keyFile)
	}
	return chain, key, err
}

// addCertificate sends the request and prints each warning once. A terminal is asked about the key type, and before other hosts lose
// their automatic certificates. The cluster rejects the latter for any other caller that has not accepted it.
func addCertificate(s *session.Session, req *doproxyv1.AddCustomCertificateRequest, yes bool) (
	res *doproxyv1.AddCustomCertificateResponse, err error,
) {
	var printed []string
	if !yes && !req.GetValidateOnly() && s.CanAsk() {
		if err := confirmKeyType(s, req.GetChain()); err != nil {
			return nil, err
		}
		if printed, err = confirmReplacement(s, req); err != nil {
			return nil, err
		}
	}

	if res, err = s.AddCustomCertificate(s.Ctx, req); err != nil {
		return nil, err
	}
	for _, warning := range res.GetWarnings() {
		if !slices.Contains(printed, warning) {
			s.Warnf("%s", output.Sanitize(warning))
		}
	}
	return res, nil
}

// confirmReplacement asks before other hosts lose their automatic certificates, and adds the answer to req. It returns the warnings that
// it has printed.
func confirmReplacement(s *session.Session, req *doproxyv1.AddCustomCertificateRequest) (printed []string, err error) {
	dryRun := proto.CloneOf(req)
	dryRun.ValidateOnly = true
	dryRun.RemoveSafeguards = true
	plan, err := s.AddCustomCertificate(s.Ctx, dryRun)
	if err != nil || len(plan.GetReplacedAutomaticHosts()) == 0 {
		return nil, err
	}

	for _, warning := range plan.GetWarnings() {
		s.Warnf("%s", output.Sanitize(warning))
	}
	s.Noticef("to keep a host's automatic certificate, first list all hosts that need one in ingress.https.names")
	hosts := hostList(plan.GetReplacedAutomaticHosts())
	question := "Replace the automatic certificate of " + hosts + "?"
	err = s.Confirm(question, "add --remove-safeguards")
	req.RemoveSafeguards = err == nil
	return plan.GetWarnings(), err
}

// confirmKeyType asks before a certificate is served that many browsers reject.
func confirmKeyType(s *session.Session, chain string) error {
	if members := certchain.Parse(chain); len(members) == 0 || !certchain.IsP521(members[0]) {
		return nil
	}
	return s.Confirm("Chrome and Edge cannot connect to a site with this P-521 key. Serve it anyway?", "use a P-256, P-384 or RSA key")
}

func httpsRemoveCommand(c *session.CLI) *cobra.Command {
	cmd := &cobra.Command{
		Use: "delete HOST", Short: "Delete your own TLS certificate",
		Long: `Remove a custom certificate from all of its names. A name that ingress.https also
covers keeps it until the CA has issued a replacement.`,
		Example: "  doproxy https delete example.com --dry-run\n  doproxy https delete '*.example.com' --yes",
	}
	var yes, dryRun bool
	command.YesFlag(cmd, &yes)
	command.DryRunFlag(cmd, &dryRun, "list the affected names")
	shouldWait := command.WaitFlags(cmd)
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		res, err := s.RemoveCustomCertificate(s.Ctx, &doproxyv1.RemoveCustomCertificateRequest{Host: args[0], ValidateOnly: true})
		if err != nil {
			return err
		}
		for _, warning := range res.GetWarnings() {
			s.Warnf("%s", output.Sanitize(warning))
		}
		subject := "the custom certificate of " + hostList(res.GetHosts())
		if hosts := res.GetAcmeHosts(); len(hosts) > 0 {
			s.Noticef("it stays in use for %s until the CA has issued a replacement", hostList(hosts))
		}
		switch {
		case len(res.GetHosts()) == 0:
			return s.Show(res, "The certificate is already removed.\n")
		case dryRun:
			return s.Show(res, "Would remove "+subject+".\n")
		case !yes:
			if err := s.Confirm("Remove "+subject+"?", "clients may get certificate errors: confirm it with --yes"); err != nil {
				return err
			}
		}
		if res, err = s.RemoveCustomCertificate(s.Ctx, &doproxyv1.RemoveCustomCertificateRequest{Host: args[0]}); err != nil {
			return err
		}
		if err := awaitHosts(s, res.GetHosts(), shouldWait()); err != nil {
			return err
		}
		return s.Show(res, "Removed "+subject+".\n")
	})
	return cmd
}

func hostList(hosts []string) string { return output.Sanitize(strings.Join(hosts, ", ")) }

func awaitHosts(s *session.Session, hosts []string, shouldWait bool) error {
	if !shouldWait {
		return nil
	}
	for _, host := range hosts {
		if _, err := progress.Follow(s, "siteCertificates."+host, "check it with `doproxy https`"); err != nil {
			return err
		}
	}
	return nil
}

func readPEM(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", clierr.Usagef("%v", err)
	}
	defer f.Close()
	content, err := io.ReadAll(io.LimitReader(f, maxPEMBytes+1))
	if err != nil {
		return "", clierr.Usagef("%v", err)
	}
	if len(content) > maxPEMBytes {
		return "", clierr.Usagef("%s is larger than %d KiB: give a PEM file with one certificate chain", path, maxPEMBytes>>10)
	}
	return strings.TrimPrefix(strings.ToValidUTF8(string(content), ""), "\ufeff"), nil
}
