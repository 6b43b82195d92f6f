package tls

import (
	"context"
	"slices"
	"time"

	"github.com/doproxy/doproxy/haproxy/runtime"
	"github.com/doproxy/doproxy/inventory"
)

// IsSet reports whether the desired certificates are known.
func (c *Sites) IsSet() bool { return c.desired != nil }

// DroppedNames returns the names that the worker serves from certificate files, and that the next files lack. next may be nil. An error
// means that HAProxy does not respond.
func (c *Sites) DroppedNames(ctx context.Context, worker int, next *ServedFiles) (dropped []string, err error) {
	if c.worker != worker {
		if _, err := c.Audit(ctx, worker); err != nil {
			return nil, err
		}
	}
	if !c.isServed {
		return nil, nil
	}

	for _, loaded := range c.copied {
		dropped = append(dropped, loaded.Names...)
	}
	return slices.DeleteFunc(dropped, next.has), nil
}

func (s *ServedFiles) has(name string) bool {
	return s != nil && slices.ContainsFunc(s.Files, func(f inventory.CertificateFile) bool { return slices.Contains(f.Names, name) })
}

// TakeOver lists the cluster's certificates for names that lose their files at the next reload, so that the new worker starts with them.
// The running worker checks each one first. If that reload fails, Converge gives the names back to the files.
func (c *Sites) TakeOver(ctx context.Context, dropped []string) error {
	if !c.IsSet() {
		return nil
	}

	removeNames(c.supplied, dropped)
	removeNames(c.copied, dropped)
	c.findOthers(c.host.Now())
	c.worker = 0 // the next audit reads the names again
	c.next = time.Time{}

	for {
		if isDone, err := c.loadAll(ctx); isDone || err != nil {
			return err
		}
	}
}

func removeNames(all []runtime.LoadedCertificate, names []string) {
	for i := range all {
		all[i].Names = slices.DeleteFunc(slices.Clone(all[i].Names), func(name string) bool { return slices.Contains(names, name) })
	}
}
