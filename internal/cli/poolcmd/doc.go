// Package poolcmd implements pools, scale and rebalance. It uses only the API.
package poolcmd
