package etcdhost

import (
	"archive/tar"
	"bytes"
	"context"
	_ "embed" // for the unit
	"fmt"
	"regexp"
	"strings"

	"github.com/doproxy/doproxy/internal/keyring/pki"
)

// The agent and etcdctl connect with these files.
const (
	CAFile   = configDir + "ca.crt"
	CertFile = configDir + "client.crt"
	KeyFile  = configDir + "client.key"
)

const (
	configDir = "/etc/doproxy-etcd/"
	caKeyFile = configDir + "ca.key"
	envFile   = configDir + "member.env"
	unitFile  = "/etc/systemd/system/doproxy-etcd.service"
	etcdctl   = "/usr/local/bin/etcdctl"
)

//go:embed doproxy-etcd.service
var unit []byte

// etcdctlWrapper comes before Debian's etcdctl in the PATH. Unlike a profile, it also applies to `ssh HOST etcdctl`.
const etcdctlWrapper = `#!/bin/sh
# Written by doproxy launch: etcdctl with this load balancer's client certificate.
exec /usr/bin/etcdctl --cacert ` + CAFile + ` --cert ` + CertFile + ` --key ` + KeyFile + ` "$@"
`

// Bootstrap describes the cluster that a new member forms or joins.
type Bootstrap struct {
	CA pki.CA
	// Members include the new one.
	Members []Member
	IsNew   bool
	// PeerEnv is the environment file of an existing member, if there is one.
	PeerEnv []byte
}

// configureScript keeps the data of an earlier membership, in case an operator needs it.
const configureScript = uninterrupted + `umask 022
data=` + dataDir + `
if [ -d $data/member/wal ]; then rm -rf $data.former; mv $data $data.former; fi
rm -rf $data
getent group doproxy >/dev/null || groupadd --system doproxy
tar -x -m -C /
` + liftFence + `
systemctl enable --quiet doproxy-etcd`

// Configure stops the member, and gives it new certificates and an empty data directory.
func (h Host) Configure(ctx context.Context, b Bootstrap) error {
	files, err := h.files(b)
	if err != nil {
		return err
	}
	archive, err := pack(files)
	if err != nil {
		return err
	}

	if err := h.Stop(ctx); err != nil {
		return err
	}
	_, err = h.run(ctx, "configuring etcd", configureScript, archive)
	return err
}

// file belongs to root and a group.
type file struct {
	path  string
	mode  int64
	group string
	data  []byte
}

func (h Host) files(b Bootstrap) ([]file, error) {
	memberCert, memberKey, err := issue(b.CA, h.memberTemplate())
	if err != nil {
		return nil, err
	}
	clientCert, clientKey, err := issue(b.CA, newTemplate(h.Name+" client"))
	if err != nil {
		return nil, err
	}

	return []file{
		{CAFile, 0o644, "root", pki.EncodeCertificates(b.CA.Cert.Raw)},
		{caKeyFile, 0o640, "doproxy", pki.EncodeKey(b.CA.Key)},
		{configDir + "member.crt", 0o644, "root", memberCert},
		{configDir + "member.key", 0o640, "etcd", memberKey},
		{CertFile, 0o644, "root", clientCert},
		{KeyFile, 0o640, "doproxy", clientKey},
		{etcdctl, 0o755, "root", []byte(etcdctlWrapper)},
		{unitFile, 0o644, "root", unit},
		{envFile, 0o644, "root", h.environment(b)},
	}, nil
}

// quotaLine is an operator's higher quota. A new member without it would make a larger store read-only.
var quotaLine = regexp.MustCompile(`(?m)^[ \t]*ETCD_QUOTA_BACKEND_BYTES\b.*`)

func (h Host) environment(b Bootstrap) []byte {
	var peers []string
	for _, m := range b.Members {
		for _, url := range m.PeerURLs {
			peers = append(peers, m.Name+"="+url)
		}
	}
	state := "existing"
	if b.IsNew {
		state = "new"
	}

	return fmt.Appendf(nil, `ETCD_NAME=%[1]s
ETCD_LISTEN_CLIENT_URLS=%[2]s,`+loopbackURL+`
ETCD_ADVERTISE_CLIENT_URLS=%[2]s
ETCD_LISTEN_PEER_URLS=%[3]s
ETCD_INITIAL_ADVERTISE_PEER_URLS=%[3]s
ETCD_INITIAL_CLUSTER=%[4]s
ETCD_INITIAL_CLUSTER_STATE=%[5]s
%[6]s
`, h.Name, h.ClientURL(), h.PeerURL(), strings.Join(peers, ","), state, bytes.Join(quotaLine.FindAll(b.PeerEnv, -1), []byte("\n")))
}

func pack(files []file) ([]byte, error) {
	var packed bytes.Buffer
	archive := tar.NewWriter(&packed)
	for _, f := range files {
		header := &tar.Header{Name: strings.TrimPrefix(f.path, "/"), Size: int64(len(f.data)), Mode: f.mode, Gname: f.group}
		if err := archive.WriteHeader(header); err != nil {
			return nil, err
		}
		if _, err := archive.Write(f.data); err != nil {
			return nil, err
		}
	}
	err := archive.Close()
	return packed.Bytes(), err
}
