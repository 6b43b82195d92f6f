package provision

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/remote/cloudaccess"
	"github.com/doproxy/doproxy/inventory"
)

// Account is the part of the cloud that creates load balancers.
type Account interface {
	cloud.Machines
	cloud.SSHKeys
	cloudaccess.Grants
}

// Order describes the droplet of a new load balancer.
type Order struct {
	Name     string
	Template inventory.Template
	// UID is the cluster's, whose invited administrators may log in. It is empty if the template has all keys.
	UID string
	// Host and BootstrapKey are as for UserData.
	Host         KeyPair
	BootstrapKey string
}

// CheckImage rejects an image that DigitalOcean would boot, but on which Install is certain to fail.
func CheckImage(image string) error {
	if family, _, _ := strings.Cut(image, "-"); slices.Contains([]string{"almalinux", "centos", "fedora", "rockylinux"}, family) {
		return fmt.Errorf("the image %s has no apt: use Debian or Ubuntu, such as %s", image, DefaultImage)
	}
	return nil
}

// Create creates the droplet. With a bootstrap key, a deleted SSH key does not stop it. A rejected request has no effect, so the second
// one creates nothing twice.
func (o Order) Create(ctx context.Context, account Account) (d cloud.Droplet, err error) {
	t := o.Template
	if err := CheckImage(t.Image); err != nil {
		return d, err
	}
	if t.UserData, err = UserData(o.Host, o.BootstrapKey); err != nil {
		return d, err
	}
	if o.UID != "" {
		t.SSHKeys, _ = account.WithGrantedKeys(ctx, o.UID, t.SSHKeys) // after an error they are unchanged
	}
	d, err = account.CreateDroplet(ctx, o.Name, t)
	if rejected, ok := errors.AsType[*cloud.RefusedError](err); !ok || rejected.Field != "template.ssh_keys" || o.BootstrapKey == "" {
		return d, err
	}
	known, listErr := account.SSHKeys(ctx)
	if listErr != nil {
		return d, err
	}
	t.SSHKeys = ExistingKeys(t.SSHKeys, known)
	return account.CreateDroplet(ctx, o.Name, t)
}

// ConfiguredKeys returns the SSH keys that a cluster's settings name for new load balancers. Create adds those of invited administrators.
func ConfiguredKeys(s *inventory.Settings) []string {
	if s.LoadBalancers != nil && len(s.LoadBalancers.SSHKeys) > 0 {
		return s.LoadBalancers.SSHKeys
	}
	return s.DefaultSSHKeys()
}

// ExistingKeys returns the fingerprints of the keys that the account still has. known has its IDs by fingerprint, and a key may be either.
func ExistingKeys(keys []string, known map[string]string) (fingerprints []string) {
	for fingerprint, id := range known {
		if slices.ContainsFunc(keys, func(key string) bool { return key == id || strings.EqualFold(key, fingerprint) }) {
			fingerprints = append(fingerprints, fingerprint)
		}
	}
	slices.Sort(fingerprints)
	return fingerprints
}
