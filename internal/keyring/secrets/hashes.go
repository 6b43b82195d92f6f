package secrets

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/doproxy/doproxy/internal/model/withdrawn"
	"github.com/doproxy/doproxy/inventory"
)

// Hashes returns the keyed hashes of a pool's values, which may be encrypted. It omits those that can never be decrypted.
//
// The keys are those that encrypt the secrets. So only someone who can read secrets can test a guess, and the hashes stay valid in
// every cluster that restores a backup.
func (k *Keeper) Hashes(ctx context.Context, st *inventory.State, pool string, values map[string]string) (withdrawn.Hashes, error) {
	if len(values) == 0 {
		return nil, nil
	}
	keys, err := k.usableKeys(ctx, st)
	if err != nil {
		return nil, err
	}

	all := withdrawn.Hashes{}
	for name, text := range values {
		plain, err := k.Decrypt(ctx, st, pool, name, text)
		if errors.Is(err, inventory.ErrSecretLost) || errors.Is(err, ErrMisplaced) {
			continue
		}
		if err != nil {
			return nil, err
		}
		for _, key := range keys {
			mac := hmac.New(sha256.New, append([]byte("withdrawn "), key...))
			fmt.Fprintf(mac, "%s/%s=%s", pool, name, plain)
			all[name] = append(all[name], hex.EncodeToString(mac.Sum(nil))[:withdrawn.HashLength])
		}
	}
	return all, nil
}

// usableKeys returns the keys that are not lost, the current one first.
func (k *Keeper) usableKeys(ctx context.Context, st *inventory.State) (keys [][]byte, err error) {
	for _, id := range append(storedIDs(st), k.spareID) {
		switch key, err := k.openKey(ctx, st, id); {
		case err == nil:
			keys = append(keys, key)
		case !errors.Is(err, inventory.ErrSecretLost):
			return nil, err
		}
	}
	return keys, nil
}
