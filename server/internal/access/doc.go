// Package access authenticates and authorizes calls, enforces quotas and records calls in the audit log. It only reads the inventory.
package access
