package accesscmd

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
	"golang.org/x/crypto/ssh"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/cloudaccount"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/keyring/pki"
	"github.com/doproxy/doproxy/internal/remote/provision"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// These files are in the cluster directory, which `doproxy launch` also uses.
const (
	sshKeyFile = "id_ed25519"
)

func joinCommand(c *session.CLI) *cobra.Command {
	name := ""
	cmd := &cobra.Command{
		Use: "join INVITATION", Short: "Use an invitation to set up this workstation",
		Long: `Generate keys, exchange the invitation for a client certificate, and save a context. The
private keys never leave this machine. Pass - to read the invitation from standard input.`,
		Example: "  doproxy access join - < invitation.txt",
	}
	cmd.Flags().StringVar(&name, "name", "", "`NAME` of the new context (default: as on the inviter's machine)")
	cmd.RunE = c.RunOffline(func(s *session.Session, args []string) (err error) {
		s.Op = "access join"
		text := args[0]
		if text == "-" {
			if text, err = s.ReadLine(); err != nil {
				return err
			}
		}
		v, err := parseInvitation(text)
		if err != nil {
			return err
		}
		v.Name = cmp.Or(name, v.Name)
		if err := join(s, v); err != nil {
			return s.Fail(err)
		}
		return nil
	})
	return cmd
}

// checkContextName returns the directory for a new context. It fails if that would overwrite anything but an earlier join.
func checkContextName(s *session.Session, name string) (string, error) {
	if _, _, err := (client.Options{Servers: []string{client.DefaultServer}}).NewContext(name); err != nil {
		return "", err
	}
	all, err := s.ClientOptions().Contexts()
	if err != nil {
		return "", err
	}
	dir := s.ClusterDir(name)
	if dir == "" {
		return "", clierr.Usagef("cannot locate the configuration directory: set HOME or DOPROXY_CLI_CONFIG")
	}
	if _, err := os.Stat(filepath.Join(dir, cloudaccount.LaunchFile)); err == nil {
		return "", clierr.New(clierr.ExitRefused, fmt.Errorf("a cluster named %s was launched from this machine", name),
			"to renew access to it, run `doproxy launch --name "+name+"`; for another cluster, choose another --name")
	}
	if x := all.Contexts[name]; x != nil && filepath.Dir(x.CertFile) != dir {
		return "", clierr.New(clierr.ExitRefused, fmt.Errorf("context %s already exists", name), "remove it, or choose another --name")
	}
	return dir, nil
}

// join exchanges an invitation for a certificate and saves a context.
func join(s *session.Session, v invitation) error {
	dir, err := checkContextName(s, v.Name)
	if err != nil {
		return err
	}
	x := &client.Context{Servers: v.Servers, CertFile: filepath.Join(dir, "client.crt"), KeyFile: filepath.Join(dir, "client.key")}
	caFile := filepath.Join(dir, "ca.crt")
	if checkCABundle(caFile, string(v.bundle())) != nil {
		return clierr.New(clierr.ExitRefused, fmt.Errorf("%s has another cluster's CA", caFile), "choose another --name, or delete that file")
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	wanted := &doproxyv1.Certificate{}
	if v.SSH {
		key, err := loadSSHKey(dir)
		if err != nil {
			return err
		}
		wanted.SshPublicKey = provision.AuthorizedKey(key)
		s.Noticef("this machine's SSH key is %s", ssh.FingerprintSHA256(key))
	}
	res, key, err := redeem(s, v, wanted, caFile+".new")
	if err != nil {
		return err
	}
	if len(v.CAs) > 0 {
		x.CAFile, err = caFile, inventory.WriteFile(caFile, v.bundle())
	}
	if err := cmp.Or(err, inventory.WriteFile(x.KeyFile, key), inventory.WriteFile(x.CertFile, []byte(res.GetCertificatePem()))); err != nil {
		return err
	}
	isCurrent := false
	if err := s.ClientOptions().ChangeContexts(func(f *client.Contexts) error {
		if f.Contexts == nil {
			f.Contexts = map[string]*client.Context{}
		}
		f.Contexts[v.Name], f.Current = x, cmp.Or(f.Current, v.Name)
		isCurrent = f.Current == v.Name
		return nil
	}); err != nil {
		return err
	}
	made := res.GetCertificate()
	return s.Showf(map[string]any{"context": v.Name, "certificate": output.ProtoJSON(made)}, "Joined %s as %s, %s. Try `doproxy %sstatus`.\n",
		v.Name, made.GetSubject(), view.Grant(made.GetRole(), made.GetPools())+view.GrantSuffix(made),
		output.If(isCurrent, "", "--context "+v.Name+" "))
}

// redeem returns a certificate and its new private key as PEM. It sends none of this machine's other credentials.
func redeem(s *session.Session, v invitation, wanted *doproxyv1.Certificate, scratchFile string) (
	*doproxyv1.IssueCertificateResponse, []byte, error) {
	key, err := pki.NewKey()
	if err != nil {
		return nil, nil, err
	}
	request, requestErr := newCSR(key)
	defer os.Remove(scratchFile)
	if err := cmp.Or(requestErr, inventory.WriteFile(scratchFile, v.bundle())); err != nil {
		return nil, nil, err
	}
	c, err := client.Open(client.Options{
		Servers: v.Servers, Token: v.token, TLS: true, CAFile: output.If(len(v.CAs) > 0, scratchFile, ""),
		Dial: s.Options.Dial, Getenv: func(string) string { return "" },
	})
	if err != nil {
		return nil, nil, err
	}
	defer c.Close()
	res, err := c.IssueCertificate(s.Ctx, &doproxyv1.IssueCertificateRequest{Certificate: wanted, Request: request})
	if client.ReasonOf(err) == api.ReasonTokenInvalid {
		err = clierr.New(clierr.ExitDenied, errors.New("the invitation was already used, has expired or was revoked"),
			"ask for a new one; if someone else used it, have an admin run `doproxy access revoke NAME` first")
	}
	return res, pki.EncodeKey(key), err
}

// loadSSHKey returns the public half of a cluster directory's SSH key, which it generates if there is none.
func loadSSHKey(dir string) (ssh.PublicKey, error) {
	path := filepath.Join(dir, sshKeyFile)
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		var pair provision.KeyPair
		if pair, err = provision.NewKeyPair(); err == nil {
			data = []byte(pair.Private)
			err = inventory.WritePrivate(path, data)
		}
	}
	if err != nil {
		return nil, err
	}
	signer, err := ssh.ParsePrivateKey(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return signer.PublicKey(), nil
}
