package applycmd

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/remote/bucket"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// For this many seconds, a condition may be that of the previous settings.
const staleConditionPolls = 20

func backupEnableCommand(c *session.CLI) *cobra.Command {
	var keyFile string
	var keepDays int32
	cmd := &cobra.Command{
		Use: "enable URL", Short: "Turn on automatic, encrypted backups to an S3-compatible bucket",
		Long: `Have the leader write a backup after each change, and daily. URL is a folder for this
cluster in an existing bucket: https://ENDPOINT/BUCKET/FOLDER. The bucket's access key is
read from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.

The recovery key is created if its file does not exist. Only that key can read the backups,
and the cluster does not get it. The command waits for a backup, and verifies it. Run it
again to change the bucket or either key.`,
		Example: "  doproxy backup enable " + exampleBucket + " --recovery-key shop.key",
	}
	recoveryKeyFlag(cmd, &keyFile)
	cmd.Flags().Int32Var(&keepDays, "keep-days", 0, "delete backups after this many days (default: unchanged, at first 30)")
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		switch {
		case keyFile == "":
			return clierr.Usagef("backup enable requires --recovery-key FILE, which is created if it does not exist")
		case cmd.Flags().Changed("keep-days") && keepDays < 1:
			return clierr.Usagef("--keep-days %d: must be at least 1", keepDays)
		}
		return enableBackups(s, args[0], keyFile, keepDays)
	})
	return cmd
}

func enableBackups(s *session.Session, url, keyFile string, keepDays int32) error {
	if workstation(s).Credentials().SessionToken != "" {
		return clierr.Usagef("AWS_SESSION_TOKEN is set, but the cluster needs an access key that does not expire: " +
			"create one, and unset that variable")
	}
	folder, names, err := listFolder(s, url)
	if err != nil {
		return err
	}
	before, err := s.Status(1)
	if err != nil {
		return err
	}
	if err := checkFolder(s, url, bucket.Backups(names...), before, keepDays); err != nil {
		return err
	}
	if err := folder.CheckWrite(s.Ctx); err != nil {
		return s.Fail(fmt.Errorf("%w; nothing was changed", err), writableKeyFix)
	}
	key, err := bucket.ReadKey(keyFile)
	if errors.Is(err, fs.ErrNotExist) {
		if key, err = bucket.CreateKey(keyFile); err == nil {
			s.Noticef("created the recovery key %s: keep a copy off this machine, because no backup can be restored without it", keyFile)
		}
	}
	if err != nil {
		return clierr.Usagef("--recovery-key: %v", err)
	}
	old, access := before.GetSettings().GetBackups(), workstation(s).Credentials()
	if old.GetRecipient() != "" && old.GetRecipient() != key.Recipient() {
		s.Warnf("the recovery key changes: new backups need %s, and existing ones the previous key", keyFile)
	}
	done, err := applyBackups(s, &doproxyv1.Backups{
		Url: url, AccessKeyId: access.ID, SecretAccessKey: access.Secret,
		Recipient: key.Recipient(), SigningKey: key.SigningKey(), KeepDays: cmp.Or(keepDays, old.GetKeepDays()),
	})
	if err != nil {
		return err
	}
	outdated := ""
	if done.hasChanges() {
		outdated = before.GetBackup().GetUrl()
	}
	return verifyNextBackup(s, folder, key, outdated)
}

// checkFolder rejects a folder of another cluster, and one whose backups the default retention would begin to delete.
func checkFolder(s *session.Session, url string, existing []bucket.Backup, cluster *doproxyv1.GetStatusResponse, keepDays int32) error {
	if len(existing) == 0 {
		return nil
	}
	if uid := existing[len(existing)-1].UID; uid != cluster.GetUid() {
		return clierr.Usagef("%s has the backups of another cluster (uid %s): choose another folder", url, uid)
	}

	stored := cluster.GetSettings().GetBackups()
	hasRetention := keepDays > 0 || stored.GetKeepDays() > 0 || stored.GetUrl() == url
	days := schema.WithDefaults(inventory.Backups{}).KeepDays
	expired := bucket.Expired(existing, bucket.Backup{Time: s.Options.Now(), UID: cluster.GetUid()}, days)
	if !hasRetention && len(expired) > 0 {
		return clierr.Usagef("%s has %s older than the default of %d days, which would be deleted: choose the retention with --keep-days",
			url, prose.CountAs(len(expired), "backup", "backups"), days)
	}
	return nil
}

// verifyNextBackup waits for a backup after outdated, and reads it.
func verifyNextBackup(s *session.Session, folder *bucket.Folder, key bucket.RecoveryKey, outdated string) error {
	last, err := awaitBackup(s, outdated)
	if err != nil {
		return err
	}
	_, name := bucket.SplitURL(last.GetUrl())
	switch _, err := folder.Read(s.Ctx, key, name); {
	case errors.Is(err, bucket.ErrOtherKey), last.GetUrl() != folder.URL(name): // it was begun with the previous settings
		return verifyNextBackup(s, folder, key, last.GetUrl())
	case err != nil:
		return s.Fail(err, "backups are enabled, but not verified: write a new one with `doproxy verify --repair`, and run this command again")
	}
	return s.Showf(last, "Success: automatic backups are on. Verified %s\n", output.Sanitize(last.GetUrl()))
}

func applyBackups(s *session.Session, backups *doproxyv1.Backups) (applyResult, error) {
	return applyAll(s, applyRequests(&session.Document{Settings: &doproxyv1.Settings{Backups: backups}}), false)
}

// awaitBackup waits for a backup with another URL than outdated.
func awaitBackup(s *session.Session, outdated string) (*doproxyv1.BackupStatus, error) {
	s.Print("Waiting for the leader to write a backup.\n")
	for polls := 0; ; polls++ {
		now, err := s.Status(1)
		if err != nil {
			return nil, progress.WaitError(s, err, progress.StatusHint)
		}
		var problem *doproxyv1.Condition
		for _, c := range now.GetConditions() {
			if strings.HasPrefix(c.GetType(), "backup.") {
				problem = output.Sanitized(c)
			}
		}
		switch url := now.GetBackup().GetUrl(); {
		case problem == nil && url != "" && url != outdated:
			return now.GetBackup(), nil
		case problem != nil && polls >= staleConditionPolls:
			return nil, s.Fail(fmt.Errorf("the settings are stored, but %s", problem.GetMessage()), problem.GetFix())
		}
		select {
		case <-s.Ctx.Done(): // the next call reports it
		case <-time.After(time.Second):
		}
	}
}

func disableBackups(s *session.Session, _ []string) error {
	done, err := applyBackups(s, &doproxyv1.Backups{Disabled: true})
	if err != nil {
		return err
	}
	return s.Show(done.settings, "Success: automatic backups are off. Existing backups stay in the bucket.\n")
}
