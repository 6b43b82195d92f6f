// Package alertmanager receives Alertmanager's webhooks. It changes pools only through PoolService.SetSizeOverride.
package alertmanager
