package balancers

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/remote/provision"
	"github.com/doproxy/doproxy/inventory"
)

// driver observes, and carries out actions.
type driver struct{ Options }

func (d driver) do(ctx context.Context, s *inventory.State, a action) (r result, err error) {
	switch a.step {
	case stepKeys:
		r.bootstrap, err = d.newBootstrap(ctx)
	case stepCreate:
		r.droplet, err = d.create(ctx, s.Meta.UID, a)
	case stepConnect, stepInstall, stepRevoke:
		r.hostKey, err = d.setUp(ctx, s, a)
	case stepTransfer:
		err = d.Store.StepDown(ctx)
	case stepExpel:
		if d.SaveAuditLog != nil {
			if err := d.SaveAuditLog(ctx, s, a.machine); err != nil {
				return r, err
			}
		}
		err = d.Store.Remove(ctx, a.machine.Name, false)
	case stepDelete:
		err = d.delete(ctx, s.Machines.Cluster, a.machine)
	}
	return r, err
}

// newBootstrap returns a new Bootstrap, sealed for the record.
func (d driver) newBootstrap(ctx context.Context) ([]byte, error) {
	host, hostErr := provision.NewKeyPair()
	login, loginErr := provision.NewKeyPair()
	data, err := json.Marshal(Bootstrap{Host: host, Login: login})
	if err := errors.Join(hostErr, loginErr, err); err != nil {
		return nil, err
	}
	return d.Store.Seal(ctx, data)
}

func (d driver) openBootstrap(ctx context.Context, m inventory.Machine) (keys Bootstrap, err error) {
	data, err := d.Store.Unseal(ctx, m.Bootstrap)
	if err == nil {
		err = json.Unmarshal(data, &keys)
	}
	return keys, err
}

// create creates a machine's droplet. A withdrawn image does not stop it.
func (d driver) create(ctx context.Context, uid string, a action) (int64, error) {
	keys, err := d.openBootstrap(ctx, a.machine)
	if err != nil {
		return 0, err
	}
	order := provision.Order{Name: a.machine.Name, Template: a.template, UID: uid, Host: keys.Host, BootstrapKey: keys.Login.Public}
	if a.isImageInUse {
		order.Template.Image, _ = provision.AvailableImage(ctx, d.Account, a.template) // after an error it is unchanged
	}
	droplet, err := order.Create(ctx, d.Account)
	return droplet.ID, err
}

// setUp runs one of the steps that log in to a machine.
func (d driver) setUp(ctx context.Context, s *inventory.State, a action) (hostKey string, err error) {
	m := a.machine
	target := Target{Name: m.Name, Address: a.address, HostKey: m.HostKey, Updates: a.updates, Lost: a.lost}
	if target.Bootstrap, err = d.openBootstrap(ctx, m); err != nil {
		if a.step == stepRevoke && errors.Is(err, inventory.ErrSecretLost) { // the key is unusable, and this node may be the only survivor
			return "", nil
		}
		return "", err
	}
	switch a.step {
	case stepConnect:
		return d.Installer.PrepareHostKey(ctx, target)
	case stepRevoke:
		return "", d.Installer.Revoke(ctx, target)
	default:
		if err := d.Account.TagDroplet(ctx, m.Droplet, provision.HostKeyTag(s.Machines.Cluster, m.HostKey)); err != nil {
			return "", err
		}
		return "", d.Installer.Install(ctx, target, s.Settings.Ingress.ReservedIPs)
	}
}

// delete deletes a machine's droplet and the tag with its host key.
func (d driver) delete(ctx context.Context, cluster string, m inventory.Machine) error {
	if err := d.Account.DeleteDroplet(ctx, m.Droplet); err != nil && !errors.Is(err, cloud.ErrNotFound) {
		return err
	}
	if m.HostKey != "" {
		_ = d.Account.DeleteTag(ctx, provision.HostKeyTag(cluster, m.HostKey)) // an unused tag is harmless, and `launch --undo` removes it
	}
	return nil
}
