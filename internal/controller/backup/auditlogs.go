package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/google/renameio/v2"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/remote/bucket"
	"github.com/doproxy/doproxy/internal/remote/peer"
	"github.com/doproxy/doproxy/inventory"
)

const (
	chunkSize = 4 << 20
	// maxArchive bounds a node's archive, so that it cannot fill the store's disk.
	maxArchive = 1 << 30
	// copyPatience is how long a failing copy may delay a removal.
	copyPatience  = 2 * time.Minute
	uploadTimeout = 15 * time.Second
)

// archivedName matches NODE-DROPLET.log, and its rotated files.
var archivedName = regexp.MustCompile(`^\w[\w.-]*\.log(\.\d+)?$`)

// AuditArchive keeps the audit logs of removed load balancers. The leader copies a node's log to its own disk, together with that node's
// archive, and moves the files to the bucket if it can. A replacement therefore needs no bucket.
type AuditArchive struct {
	// Node and Droplet identify this machine. Log is its audit log, and Dir its archive.
	Node     string
	Droplet  int64
	Log, Dir string

	Transport http.RoundTripper
	Record    func(inventory.Event)

	query peer.Query[auditRequest, auditResponse]
}

// auditRequest asks one node for a part of a file or, without File, for the sizes of all.
type auditRequest struct {
	Node   string `json:"node"`
	File   string `json:"file,omitempty"`
	Offset int64  `json:"offset,omitempty"`
}

type auditResponse struct {
	Sizes map[string]int64 `json:"sizes,omitempty"`
	Data  []byte           `json:"data,omitempty"`
}

// Register lets the other nodes read this one's files. It must precede Save.
func (a *AuditArchive) Register(peers *peer.Network) {
	a.query = peer.Register(peers, "audit-files", a.respond)
}

// archived returns the paths of the archive's files, by name.
func (a *AuditArchive) archived() map[string]string {
	paths := map[string]string{}
	entries, _ := os.ReadDir(a.Dir) // most nodes have none
	for _, e := range entries {
		if archivedName.MatchString(e.Name()) {
			paths[e.Name()] = filepath.Join(a.Dir, e.Name())
		}
	}
	return paths
}

func sizesOf(paths map[string]string) map[string]int64 {
	sizes := map[string]int64{}
	for name, path := range paths {
		if info, err := os.Stat(path); err == nil && info.Size() > 0 {
			sizes[name] = info.Size()
		}
	}
	return sizes
}

func (a *AuditArchive) respond(_ context.Context, r auditRequest) (out auditResponse, err error) {
	if r.Node != a.Node {
		return out, nil
	}
	paths := a.archived()
	entries, err := os.ReadDir(filepath.Dir(a.Log))
	for _, e := range entries {
		rest, isOwn := strings.CutPrefix(e.Name(), filepath.Base(a.Log))
		if name := fmt.Sprintf("%s-%d.log%s", a.Node, a.Droplet, rest); isOwn && archivedName.MatchString(name) {
			paths[name] = a.Log + rest
		}
	}
	if r.File == "" || err != nil {
		return auditResponse{Sizes: sizesOf(paths)}, err
	}
	f, err := os.Open(paths[r.File])
	if err != nil {
		return out, err
	}
	defer f.Close()
	out.Data, err = io.ReadAll(io.NewSectionReader(f, r.Offset, chunkSize))
	return out, err
}

// Save archives the files of a machine that is being removed, unless it is down. After an error, the removal must wait and call it again.
func (a *AuditArchive) Save(ctx context.Context, st *inventory.State, m inventory.Machine) error {
	if st.Nodes.Get(m.Name) == nil || m.Phase != inventory.MachineDeleting {
		return nil
	}
	switch count, err := a.copyFiles(ctx, m.Name); {
	case err != nil && time.Since(m.Since).Abs() < copyPatience:
		return fmt.Errorf("copy its audit log: %w", err)
	case err != nil:
		a.Record(inventory.Event{Type: condition.BackupAuditLost, Node: m.Name, Message: "its audit log could not be copied: " + err.Error(),
			Fix: "`doproxy events --audit` has a summary of recent entries"})
	case count > 0:
		place := a.Dir + " on " + a.Node
		if settings := st.Settings.Backups; settings.IsEnabled() {
			if err := a.moveToBucket(ctx, settings); err != nil {
				place += ": " + err.Error()
			} else {
				place = settings.URL
			}
		}
		a.Record(inventory.Event{Type: condition.BackupAuditArchived, Node: m.Name, Message: "its audit log was saved to " + place})
	}
	return nil
}

func (a *AuditArchive) request(ctx context.Context, r auditRequest) (auditResponse, error) {
	for _, result := range a.query(ctx, r) {
		if result.Node == r.Node {
			return result.Value, result.Err
		}
	}
	return auditResponse{}, errors.New("it is not a member")
}

// copyFiles copies the files that an earlier attempt has not, and returns how many the node has.
func (a *AuditArchive) copyFiles(ctx context.Context, node string) (int, error) {
	list, err := a.request(ctx, auditRequest{Node: node})
	if err != nil {
		return 0, err
	}
	have, total := sizesOf(a.archived()), int64(0)
	for _, size := range have {
		total += size
	}
	for name, size := range list.Sizes {
		if !archivedName.MatchString(name) || have[name] == size {
			continue
		}
		if total += size - have[name]; total > maxArchive {
			return 0, fmt.Errorf("%s on %s would exceed %d MiB: move its files elsewhere", a.Dir, a.Node, maxArchive>>20)
		}
		if err := a.copyFile(ctx, auditRequest{Node: node, File: name}, size); err != nil {
			return 0, err
		}
	}
	return len(list.Sizes), nil
}

func (a *AuditArchive) copyFile(ctx context.Context, r auditRequest, size int64) error {
	if err := os.MkdirAll(a.Dir, 0o700); err != nil {
		return err
	}
	f, err := renameio.NewPendingFile(filepath.Join(a.Dir, r.File), renameio.WithTempDir(a.Dir), renameio.WithPermissions(0o600))
	if err != nil {
		return err
	}
	defer func() { _ = f.Cleanup() }()
	for r.Offset < size {
		part, err := a.request(ctx, r)
		if err != nil {
			return err
		}
		if len(part.Data) == 0 {
			return errors.New(r.File + " was rotated during the copy")
		}
		if _, err := f.Write(part.Data); err != nil {
			return err
		}
		r.Offset += int64(len(part.Data))
	}
	return f.CloseAtomicallyReplace()
}

// moveToBucket empties the archive, as far as it can.
func (a *AuditArchive) moveToBucket(ctx context.Context, settings *inventory.Backups) error {
	ctx, cancel := context.WithTimeout(ctx, uploadTimeout)
	defer cancel()
	folder, err := openFolder(settings, a.Transport)
	if err != nil {
		return err
	}
	paths := a.archived()
	var skipped error
	for name, size := range sizesOf(paths) {
		if size > bucket.MaxContent {
			skipped = fmt.Errorf("%s exceeds the bucket's limit of %d MiB", name, bucket.MaxContent>>20)
			continue
		}
		content, err := os.ReadFile(paths[name])
		if err == nil {
			err = upload(ctx, folder, settings, bucket.AuditName(name), content)
		}
		if err == nil {
			err = os.Remove(paths[name])
		}
		if err != nil {
			return err
		}
	}
	return skipped
}
