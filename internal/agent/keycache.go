package agent

import (
	"context"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud/digitalocean"
)

const (
	// keyListAge is how long creates share a list of SSH keys. DigitalOcean allows 10 lists a minute.
	keyListAge = 10 * time.Second
	// keyListTimeout is how long a create waits for that list, which it can do without.
	keyListTimeout = 5 * time.Second
)

// keyCache has the last result of Client.WithGrantedKeys.
type keyCache struct {
	client *digitalocean.Client
	turn   chan struct{} // a lock on the following fields, for which a caller can stop waiting

	defaults, all []string
	listed        time.Time
}

func newKeyCache(client *digitalocean.Client) *keyCache {
	return &keyCache{client: client, turn: make(chan struct{}, 1)}
}

// withGranted returns the defaults, even on error, followed by the granted keys from a list that is younger than maxAge.
func (c *keyCache) withGranted(ctx context.Context, defaults []string, maxAge time.Duration) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, keyListTimeout)
	defer cancel()
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return defaults, ctx.Err()
	}

	if time.Since(c.listed) < maxAge && slices.Equal(defaults, c.defaults) {
		return c.all, nil
	}
	all, err := c.client.WithGrantedKeys(ctx, defaults)
	if err != nil {
		return defaults, err
	}

	c.defaults = defaults
	c.all = all
	c.listed = time.Now()
	return all, nil
}
