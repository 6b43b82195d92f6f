package inventory

import (
	"context"
	"errors"
)

// ErrSecretLost means that a sealed secret can never be opened again, for example because the members that it was sealed for are gone.
// A secret that cannot be opened only for the moment fails with ErrUnavailable instead.
var ErrSecretLost = errors.New("the sealed secret is lost")

// Sealer encrypts secrets so that the store can keep them: what one member has on its disk does not open them.
type Sealer interface {
	Seal(ctx context.Context, secret []byte) (sealed []byte, err error)
	Unseal(ctx context.Context, sealed []byte) (secret []byte, err error)
	// NeedsSealing says whether a secret is to be sealed anew, because the members are others than those it was sealed for.
	NeedsSealing(sealed []byte) bool
}

// PlainSealer is for a store that keeps secrets as they are.
type PlainSealer struct{}

// Seal implements Sealer.
func (PlainSealer) Seal(_ context.Context, secret []byte) ([]byte, error) { return secret, nil }

// Unseal implements Sealer.
func (PlainSealer) Unseal(_ context.Context, sealed []byte) ([]byte, error) { return sealed, nil }

// NeedsSealing implements Sealer.
func (PlainSealer) NeedsSealing([]byte) bool { return false }
