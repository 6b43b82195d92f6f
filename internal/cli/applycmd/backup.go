package applycmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/inventory"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func backupCommand(c *session.CLI) *cobra.Command {
	var file string
	var secrets bool
	cmd := &cobra.Command{
		Use: "backup", GroupID: command.GroupPools,
		Short: "Back up pools and settings as YAML",
		Long: `Write pools and settings as YAML for restore or apply, to standard output or to a file
that only its owner can read. The backup records the cluster name, its uid and the time.
It does not list droplets: doproxy rebuild recovers them from DigitalOcean.

By default, secrets such as user data are replaced by hashes. A restore then keeps the
secrets of pools that still have them, but cannot recreate the other pools. For disaster
recovery use --secrets, which also includes the ACME account, the TLS certificates and
keys of ingress.https, the key of the pools' secrets, the hashes of API tokens and client
certificates, and which droplets are protected.

For automatic backups to a bucket, see doproxy backup enable.`,
		Example: "  doproxy backup --secrets -f doproxy-backup.yml\n  doproxy backup --secrets | age -R ops.pub > backup.age",
	}
	cmd.Flags().StringVarP(&file, "file", "f", "-", "file to replace atomically, or - for standard output")
	cmd.Flags().BoolVar(&secrets, "secrets", false, "include user data and other secrets (requires the admin role)")
	_ = cmd.MarkFlagFilename("file", "yml", "yaml")
	cmd.RunE = c.Run(func(s *session.Session, _ []string) error { return backup(s, file, secrets) })
	addBucketCommands(c, cmd)
	return cmd
}

func backup(s *session.Session, file string, secrets bool) error {
	doc, st, err := export(s, secrets)
	if err != nil {
		return err
	}
	if st.GetStoreError() != "" {
		s.Warnf("the store is unreachable; this is the last state that %s saw: %s",
			output.OrDash(output.NodeID(output.Sanitize(st.GetNode()))), output.Sanitize(st.GetStoreError()))
	}
	if hashed := secretOwners(doc); !secrets && len(hashed) > 0 {
		s.Warnf("the backup has only hashes of the user data or other secrets of %s: recreating them requires a backup with --secrets",
			strings.Join(hashed, ", "))
	}
	if secrets && doc.Settings.GetIngress().GetHttps() != nil && doc.Certificates == nil {
		s.Warnf("the backup lacks the certificates of ingress.https: the node cannot decrypt their keys now; see " +
			"`doproxy status`, and keep the previous backup")
	}
	warnOfMissingKeys(s, doc)
	for _, p := range doc.Pools {
		if p.GetStartFailure() != nil {
			s.Warnf("the backup has the image and secrets of pool %s's failed release, not those that serve: keep the previous backup, or "+
				"run `doproxy rollback %[1]s` and back up again", output.Sanitize(output.PoolID(p.GetName())))
		}
	}
	body, err := s.Options.Format(*doc)
	if err != nil {
		return err
	}
	if status, err := s.Status(1); err == nil { // a backup without them still restores
		doc.NodeAddresses = nodeAddresses(status)
	}
	now := s.Options.Now()
	data, err := doc.FormatBackup(output.Sanitize(st.GetCluster()), output.Sanitize(st.GetUid()), now, body)
	if err != nil {
		return err
	}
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
	return nil
}

// secretOwners lists the pools that have secrets, plus "the webhooks" if any webhook has one.
func secretOwners(doc *session.Document) (names []string) {
	hasSecret := false
	see := func(_, text string) string {
		hasSecret = hasSecret || text != ""
		return text
	}
	for _, p := range doc.Pools {
		hasSecret = false
		if api.SpecFromProto(p).WithSecrets(see); hasSecret {
			names = append(names, output.Sanitize(output.PoolID(p.GetName())))
		}
	}
	hasSecret = false
	settings := api.SettingsFromProto(doc.Settings)
	if settings.Backups.IsEnabled() {
		names, settings.Backups = append(names, "automatic backups"), nil
	}
	if settings.WithSecrets(see); hasSecret {
		names = append(names, "the webhooks")
	}
	return names
}

// export reads the settings and pools at one revision. The last response carries the cluster's metadata.
func export(s *session.Session, secrets bool) (doc *session.Document, last *doproxyv1.ExportResponse, err error) {
	err = s.Try(s.Ctx, client.Retry{Repeat: true, Attempt: 6 * client.AnswerTime}, func(ctx context.Context, _ func()) error {
		doc = &session.Document{Settings: &doproxyv1.Settings{}}
		stream, err := s.Export(ctx, &doproxyv1.ExportRequest{Secrets: secrets, SiteCertificates: secrets, RecoveryData: secrets})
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

// showBackup prints the backup or its location.
func showBackup(
	s *session.Session, doc *session.Document, st *doproxyv1.ExportResponse, now time.Time, file string, data []byte,
) (err error) {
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
	default:
		_, err = fmt.Fprintf(s.Out, "Success: saved %s and the settings to %s.\n", prose.CountAs(len(doc.Pools), "pool", "pools"),
			output.Sanitize(file))
	}
	return err
}
