package applycmd

import (
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/remote/bucket"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/secret"
)

const exampleBucket = "https://ams3.digitaloceanspaces.com/acme/shop"

// addBucketCommands adds the subcommands of backup.
func addBucketCommands(c *session.CLI, parent *cobra.Command) {
	parent.AddCommand(backupEnableCommand(c), backupGetCommand(c))
	command.Add(c, parent, []command.Spec{
		{Use: "disable", Short: "Turn off automatic backups", Example: "  doproxy backup disable", Run: disableBackups},
		{
			Use: "list URL", Short: "List the backups and audit logs in a bucket, newest first",
			Example: "  doproxy backup list " + exampleBucket, RunOffline: listBackups,
		},
	})
}

func recoveryKeyFlag(cmd *cobra.Command, file *string) {
	cmd.Flags().StringVar(file, "recovery-key", "", "`FILE` with the key of the backups in the bucket")
}

func workstation(s *session.Session) bucket.Workstation {
	return bucket.Workstation{Getenv: s.Options.Getenv, Dial: s.Options.Dial}
}

func listFolder(s *session.Session, url string) (*bucket.Folder, []string, error) {
	folder, err := workstation(s).Open(url)
	if err != nil {
		return nil, nil, clierr.Usagef("%v", err)
	}
	names, err := folder.List(s.Ctx)
	if err != nil {
		return nil, nil, s.Fail(err, "check the access key, and that the URL is https://ENDPOINT/BUCKET/FOLDER with an existing bucket")
	}
	return folder, names, nil
}

func listBackups(s *session.Session, args []string) error {
	folder, names, err := listFolder(s, args[0])
	if err != nil {
		return err
	}
	if len(names) == 0 {
		s.Noticef("%s has no backups", args[0])
	}
	urls := []string{}
	for _, name := range slices.Backward(names) {
		urls = append(urls, folder.URL(name))
	}
	return s.Show(map[string]any{"urls": urls}, view.Each(urls, func(url string) string { return url + "\n" }))
}

func backupGetCommand(c *session.CLI) *cobra.Command {
	var keyFile, file string
	cmd := &cobra.Command{
		Use: "download URL", Short: "Download, verify and decrypt a backup or an audit log",
		Long:    "Save an object of `doproxy backup list`, or the newest backup if URL is the folder.",
		Example: "  doproxy backup download " + exampleBucket + " --recovery-key shop.key -f b.yml",
	}
	recoveryKeyFlag(cmd, &keyFile)
	cmd.Flags().StringVarP(&file, "file", "f", "", "`FILE` to write, or - for standard output")
	cmd.RunE = c.RunOffline(func(s *session.Session, args []string) error {
		if file == "" {
			return clierr.Usagef("backup download requires -f FILE (- for standard output): a backup contains secrets")
		}
		key, _ := os.Stat(keyFile) // Fetch reports the error
		if target, err := os.Stat(file); err == nil && os.SameFile(key, target) {
			return clierr.Usagef("-f %s: is the recovery key: choose another file", file)
		}
		url, content, err := workstation(s).Fetch(s.Ctx, args[0], keyFile)
		if err != nil {
			return s.Fail(err)
		}
		if file == "-" {
			s.Out.WriteVerbatim(content)
			return nil
		}
		if err := inventory.WriteFile(file, content); err != nil {
			return s.Fail(err, "choose another file with -f")
		}
		return s.Showf(map[string]any{"url": url, "file": file}, "Success: saved %s to %s.\n", url, output.Sanitize(file))
	})
	return cmd
}

// readBackup is readDocument for restore, whose file may be in a bucket.
func readBackup(s *session.Session, opts *restoreOptions) (*session.Document, error) {
	if !bucket.IsSealed(opts.file) {
		return readDocument(s, opts.file)
	}
	url, content, err := workstation(s).Fetch(s.Ctx, opts.file, opts.recoveryKey)
	if err != nil {
		return nil, err
	}
	doc, err := s.Options.Parse(url, content)
	if err == nil && doc.Backup != nil {
		s.Print("Verified the backup of cluster " + output.Sanitize(doc.Backup.Cluster+" (uid "+doc.Backup.UID+") from "+doc.Backup.Time) + ".\n")
	}
	return doc, err
}

// keepBackupSettings keeps a restore from bringing back a previous bucket or key.
func keepBackupSettings(s *session.Session, doc *session.Document, origin *originOptions) error {
	if doc.Backup == nil || doc.Settings.GetBackups() == nil || origin.isCopy {
		return nil
	}
	here, err := s.Status(1)
	switch {
	case err != nil:
		return err
	case here.GetBackup().GetEnabled(), here.GetSettings().GetBackups() != nil && !origin.takesOver:
		doc.Settings.Backups = nil
	case secret.IsHash(doc.Settings.GetBackups().GetSigningKey()):
		doc.Settings.Backups = nil
		s.Warnf("the backup has only hashes of the keys for automatic backups: turn them on again with `doproxy backup enable`")
	}
	return nil
}
