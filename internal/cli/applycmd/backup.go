package applycmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// backupOptions are the flags of backup.
type backupOptions struct {
	file                      string
	secrets, allowsIncomplete bool
}

func backupCommand(c *session.CLI) *cobra.Command {
	var opts backupOptions
	cmd := &cobra.Command{
		Use: "backup", GroupID: command.GroupPools,
		Short: "Back up pools and settings as YAML",
		Long: `Write pools and settings as YAML for restore or apply, to standard output or to a file
that only its owner can read. The backup records the cluster name, its uid and the time.
It does not list droplets: doproxy rebuild recovers them from DigitalOcean. During a
rollout, or after one has failed, it has the release that serves.

For disaster recovery use --secrets, which also includes the ACME account, the TLS
certificates and keys of ingress.https, the key of the pools' secrets, the hashes of API
tokens and client certificates, and which droplets are protected.

Without it, secrets such as user data are replaced by hashes, which only a cluster that
still has those secrets can restore. If the file therefore cannot rebuild the site, it is
still written, but the command exits with code 4 unless --allow-incomplete is set.

For automatic backups to a bucket, see doproxy backup enable.`,
		Example: "  doproxy backup --secrets -f doproxy-backup.yml\n  doproxy backup --secrets | age -R ops.pub > backup.age",
	}
	cmd.Flags().StringVarP(&opts.file, "file", "f", "-", "file to replace atomically, or - for standard output")
	cmd.Flags().BoolVar(&opts.secrets, "secrets", false, "include user data and other secrets (requires the admin role)")
	cmd.Flags().BoolVar(&opts.allowsIncomplete, "allow-incomplete", false, "exit with code 0 even if the file cannot rebuild the site")
	_ = cmd.MarkFlagFilename("file", "yml", "yaml")
	cmd.RunE = c.Run(func(s *session.Session, _ []string) error { return backup(s, opts) })
	addBucketCommands(c, cmd)
	return cmd
}

func backup(s *session.Session, opts backupOptions) error {
	doc, st, err := export(s, opts.secrets)
	if err != nil {
		return err
	}
	noteSource(s, doc, st)

	now := s.Options.Now()
	data, err := formatBackup(s, doc, st, now)
	if err != nil {
		return err
	}
	file := opts.file
	if file == "/dev/stdout" {
		file = "-" // suppresses the success message
	}
	if file != "-" {
		if err := inventory.WriteFile(file, data); err != nil {
			return s.Fail(err, "choose another file with -f, or omit -f to write to standard output")
		}
	}
	if err := showBackup(s, doc, st, now, file, data); err != nil {
		return err
	}

	if _, err := s.Options.Parse(file, data); err != nil {
		return clierr.New(clierr.ExitFailed, clierr.Prefix("the backup was written, but restore would reject it: ", err),
			"change the file or the pool")
	}
	return concludeBackup(s, doc, file, opts)
}

// noteSource says where a backup differs from what the store has now.
func noteSource(s *session.Session, doc *session.Document, st *doproxyv1.ExportResponse) {
	if st.GetStoreError() != "" {
		s.Warnf("the store is unreachable; this is the last state that %s saw: %s",
			output.OrDash(output.NodeID(output.Sanitize(st.GetNode()))), output.Sanitize(st.GetStoreError()))
	}
	for _, p := range doc.Pools {
		for _, w := range p.GetWarnings() {
			s.Noticef("%s", w.GetMessage())
		}
	}
}

func formatBackup(s *session.Session, doc *session.Document, st *doproxyv1.ExportResponse, now time.Time) ([]byte, error) {
	body, err := s.Options.Format(*doc)
	if err != nil {
		return nil, err
	}
	if status, err := s.Status(1); err == nil { // a backup without them still restores
		doc.NodeAddresses = nodeAddresses(status)
	}
	return doc.FormatBackup(output.Sanitize(st.GetCluster()), output.Sanitize(st.GetUid()), now, body)
}

// concludeBackup reports success for a written backup only if it can rebuild the site.
func concludeBackup(s *session.Session, doc *session.Document, file string, opts backupOptions) error {
	const accept = "to accept such a file, add --allow-incomplete"
	mustBeComplete := !opts.secrets && !opts.allowsIncomplete

	faults := backupFaults(doc, opts.secrets)
	for _, fault := range faults {
		s.Warnf("%s: see `doproxy status`, and keep the previous backup", fault)
	}
	var omitted []string
	if !opts.secrets {
		omitted = omittedSecrets(s, doc)
	}

	switch {
	case len(omitted) > 0 && mustBeComplete:
		err := fmt.Errorf("the backup was written, but cannot rebuild the site: it lacks %s", view.List(omitted))
		return s.Fail(clierr.New(clierr.ExitRefused, err, "add --secrets, and keep the file private", accept))
	case len(faults) > 0 && mustBeComplete:
		return s.Fail(clierr.New(clierr.ExitRefused, errors.New("the backup was written, but cannot rebuild the site"), accept))
	case len(omitted) > 0:
		s.Noticef("the backup lacks %s, which only --secrets includes", view.List(omitted))
	}

	if file == "-" || s.Format == "json" {
		return nil
	}
	format := "Success: saved %s and the settings to %s.\n"
	if len(faults)+len(omitted) > 0 {
		format = "Saved an incomplete backup of %s and the settings to %s.\n"
	}
	_, err := fmt.Fprintf(s.Out, format, prose.CountAs(len(doc.Pools), "pool", "pools"), output.Sanitize(file))
	return err
}

// export reads the settings and pools at one revision. The last response carries the cluster's metadata.
func export(s *session.Session, secrets bool) (doc *session.Document, last *doproxyv1.ExportResponse, err error) {
	err = s.Try(s.Ctx, client.Retry{Repeat: true, Attempt: 6 * client.AnswerTime}, func(ctx context.Context, _ func()) error {
		doc = &session.Document{Settings: &doproxyv1.Settings{}}
		stream, err := s.Export(ctx, &doproxyv1.ExportRequest{Secrets: secrets, SiteCertificates: secrets, RecoveryData: true})
		for err == nil {
			var m *doproxyv1.ExportResponse
			if m, err = stream.Recv(); err != nil {
				break
			}
			last = m
			if !doc.AddExported(m) {
				return s.Fail(fmt.Errorf("this version of doproxy does not support objects of kind %q, which %s has", output.Sanitize(m.GetKind()),
					output.Sanitize(output.NodeID(m.GetNode()))), "use the same doproxy version as that node")
			}
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		return err
	})
	return doc, last, err
}

// showBackup prints the backup, if that is the command's output.
func showBackup(s *session.Session, doc *session.Document, st *doproxyv1.ExportResponse, now time.Time, file string, data []byte) error {
	switch {
	case s.Format == "json":
		out := struct {
			Cluster  string            `json:"cluster"`
			UID      string            `json:"uid"`
			Time     string            `json:"time"`
			File     string            `json:"file"`
			Pools    []json.RawMessage `json:"pools"`
			Settings json.RawMessage   `json:"settings"`
		}{st.GetCluster(), st.GetUid(), now.UTC().Format(time.RFC3339), file, output.ProtoList(doc.Pools), output.ProtoJSON(doc.Settings)}
		return output.WriteJSON(s.Out, out)
	case file == "-":
		s.Out.WriteVerbatim(data)
	}
	return nil
}
