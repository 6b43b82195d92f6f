package config

import (
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strconv"

	"github.com/doproxy/doproxy/internal/model/serving"
)

// assetSuffix follows a generation's number in the keys for the servers that have its assets.
const assetSuffix = "a"

// AffinityCookie returns the name of the cookie that keeps a client on one generation, or "".
func (b Backend) AffinityCookie() string {
	if b.HasAffinity {
		return "doproxy_generation_" + b.Name
	}
	return b.Options.GenerationCookie
}

// VariablePrefix returns the beginning of the names of the backend's own variables in HAProxy, which allows fewer characters in those.
func (b Backend) VariablePrefix() string {
	return fmt.Sprintf("proc.pool_%08x", crc32.ChecksumIEEE([]byte(b.Name)))
}

// IsDeploying reports whether the backend's servers differ in their image, or with generation_cookie in their generation. Booting ones
// count, so that clients have their cookie before those serve.
func (b Backend) IsDeploying() bool {
	return slices.ContainsFunc(b.Servers, func(s Server) bool {
		if b.HasAffinity {
			return s.ImageDigest != b.Servers[0].ImageDigest
		}
		return s.Generation != b.Servers[0].Generation
	})
}

// addGenerationEntries adds the servers' generations and, while several generations serve, the servers and buckets of each.
func (b *Backend) addGenerationEntries(settings map[string]string) {
	if b.AffinityCookie() == "" || len(b.Servers) == 0 {
		return
	}
	set := func(value any, key string, args ...any) {
		settings[b.Name+fmt.Sprintf(key, args...)] = fmt.Sprint(value)
	}
	setPeers := func(group string, servers []string) {
		set(len(servers), "/peers/%s", group)
		for n, server := range servers {
			set(server, "/peer/%s/%d", group, n)
		}
	}
	switch {
	case b.IsDeploying():
		set(1, "/affinity")
	case b.HasAffinity: // one entry stands for all servers, so that scaling does not change the map
		set(b.Servers[0].Generation, "/generation")
		return
	}
	for i := range b.Servers {
		set(b.Servers[i].Generation, "/generation/%s", b.Servers[i].Name)
	}

	peers, assetPeers, capacity := b.generationPeers()
	if len(assetPeers) < 2 {
		return
	}
	for generation, servers := range assetPeers {
		setPeers(strconv.FormatInt(generation, 10)+assetSuffix, servers)
	}
	if len(peers) < 2 {
		return
	}
	shares := serving.Shares(capacity)
	for i, share := range shares {
		setPeers(strconv.FormatInt(share.Generation, 10), peers[share.Generation])
		set(min(share.First, serving.Buckets-1), "/first_bucket/%d", share.Generation)
		set(max(share.Count, 1), "/buckets/%d", share.Generation)
		for _, older := range shares[i+1:] {
			for n := range share.Count {
				set(share.Generation, "/move/%d/%d", older.Generation, share.First+n)
			}
		}
	}
}

// generationPeers returns, by generation, the servers that take requests, those that serve assets, and the sum of the weights. Draining
// servers still serve the assets of the pages that they have just sent, if no others have them.
func (b *Backend) generationPeers() (peers, assetPeers map[int64][]string, capacity map[int64]int) {
	peers = map[int64][]string{}
	assetPeers = map[int64][]string{}
	capacity = map[int64]int{}
	for i := range b.Servers {
		switch s := &b.Servers[i]; {
		case s.IsEjected, s.IsBackup:
		case s.IsDraining:
			assetPeers[s.Generation] = append(assetPeers[s.Generation], s.Name)
		case s.Weight > 0 && !s.IsFaulty:
			peers[s.Generation] = append(peers[s.Generation], s.Name)
			capacity[s.Generation] += int(s.Weight)
		}
	}
	maps.Copy(assetPeers, peers)
	return peers, assetPeers, capacity
}
