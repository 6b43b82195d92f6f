package secrets

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/withdrawn"
	"github.com/doproxy/doproxy/inventory"
)

// RegistryPassword is the name under which a registry's password is encrypted.
const RegistryPassword = withdrawn.RegistryPassword

// ErrMisplaced means that a value was altered, or encrypted for another pool or name.
var ErrMisplaced = errors.New("it was encrypted for another pool or name")

// isEncrypted reports whether a value has the form that Seal gives it.
func isEncrypted(text string) bool {
	id, _ := inventory.ParseEncrypted(text)
	return id != ""
}

// Values returns a container's secrets and its registry password, by name. c may be nil.
func Values(c *inventory.Container) map[string]string {
	all := map[string]string{}
	if c == nil {
		return all
	}
	maps.Copy(all, c.Secrets)
	if c.Registry != nil && c.Registry.Password != "" {
		all[RegistryPassword] = c.Registry.Password
	}
	return all
}

// replaceValues returns a copy of a container in which each of Values is replaced.
func replaceValues(c *inventory.Container, replace func(name, text string) (string, error)) (*inventory.Container, error) {
	values := Values(c)
	if len(values) == 0 {
		return c, nil
	}
	next := *c
	next.Secrets = maps.Clone(c.Secrets)
	for name, value := range lists.ByKey(values) {
		switch text, err := replace(name, value); {
		case err != nil:
			return nil, err
		case name == RegistryPassword:
			next.Registry = new(*c.Registry)
			next.Registry.Password = text
		default:
			next.Secrets[name] = text
		}
	}
	return &next, nil
}

// Decrypt returns the value of a pool's secret. Plain text is returned unchanged. A value decrypts only under the pool and name that it
// was encrypted for. The error is inventory.ErrSecretLost or ErrMisplaced if retrying cannot help.
func (k *Keeper) Decrypt(ctx context.Context, st *inventory.State, pool, name, text string) (string, error) {
	id, ciphertext := inventory.ParseEncrypted(text)
	if id == "" {
		return text, nil
	}
	key, err := k.openKey(ctx, st, id)
	if err == nil {
		if plain, err := inventory.DecryptKey(key, ciphertext, pool+"/"+name); err == nil {
			return string(plain), nil
		}
		err = ErrMisplaced
	}
	return "", fmt.Errorf("cannot decrypt %s of pool %s: %w", name, pool, err)
}

// Open returns a copy of a pool's container with plain values. c may be nil.
func (k *Keeper) Open(ctx context.Context, st *inventory.State, pool string, c *inventory.Container) (*inventory.Container, error) {
	return replaceValues(c, func(name, text string) (string, error) { return k.Decrypt(ctx, st, cmp.Or(c.From, pool), name, text) })
}

// Seal returns a copy of a pool's container with encrypted values, and adds the key's records to tx if the store lacks them. A value
// that the pool or one of its generations has keeps its ciphertext, so that equal templates stay equal. c may be nil.
func (k *Keeper) Seal(ctx context.Context, st *inventory.State, pool string, c *inventory.Container, tx *inventory.Txn) (
	*inventory.Container, error,
) {
	var key []byte
	history := storedValues(st, pool)
	return replaceValues(c, func(name, text string) (_ string, err error) {
		if isEncrypted(text) {
			return text, nil
		}
		for _, values := range history {
			switch plain, err := k.Decrypt(ctx, st, pool, name, values[name]); {
			case errors.Is(err, inventory.ErrSecretLost), errors.Is(err, ErrMisplaced):
			case err != nil:
				return "", err
			case plain == text && isEncrypted(values[name]):
				return values[name], nil
			}
		}
		if key == nil {
			if key, err = k.currentKey(ctx, st); err != nil {
				return "", err
			}
			if err := k.storeKey(ctx, st, key, tx); err != nil {
				return "", err
			}
		}
		return encrypt(key, pool, name, text)
	})
}

func encrypt(key []byte, pool, name, plain string) (string, error) {
	ciphertext, err := inventory.EncryptKey(key, []byte(plain), pool+"/"+name)
	return inventory.EncryptedPrefix + keyID(key) + ":" + base64.RawStdEncoding.EncodeToString(ciphertext), err
}

// storedValues returns the Values of a pool, and then those of its generations.
func storedValues(st *inventory.State, pool string) (all []map[string]string) {
	if p := st.Pools.Get(pool); p != nil {
		all = append(all, Values(p.Template.Container))
	}
	for _, g := range st.PoolGenerations(pool) {
		all = append(all, Values(g.Template.Container))
	}
	return all
}
