package treatment

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/doproxy/doproxy/inventory"
)

// share is a pool with its percentage of some requests.
type share struct {
	pool    *inventory.Pool
	percent int
}

// shares returns the pools that may get a request. A preview goes to its pool alone. A client with the split's cookie goes to another
// pool only while its own is down.
func (s *Site) shares(req *Request, t *Treatment) []share {
	if !t.IsSplit {
		return []share{{t.Owner, 100}}
	}
	if preview := s.st.Pools.Get(previewedPool(t.Owner, req.Header)); preview != nil {
		return []share{{preview, 100}}
	}

	weights := t.Owner.SplitWeights()
	if pool := poolOfCookie(t.Owner, req.Header); pool != "" {
		weights = inventory.SplitWeights{pool: 100}
	}
	var all []share
	for _, name := range t.Owner.SplitPools() {
		if pool := s.st.Pools.Get(name); pool != nil {
			all = append(all, share{pool, weights[name]})
		}
	}
	return all
}

// previewedPool returns the last target whose header or cookie a request has, or an empty string.
func previewedPool(owner *inventory.Pool, header http.Header) string {
	for _, target := range slices.Backward(owner.Backend.Split) {
		if name, value, ok := strings.Cut(target.Header, ":"); ok && slices.Contains(listed(header, name), strings.TrimSpace(value)) {
			return target.Pool
		}
		if name, value, ok := strings.Cut(target.Cookie, "="); ok && slices.Contains(cookies(header, name), value) {
			return target.Pool
		}
	}
	return ""
}

// poolOfCookie returns the pool to which the split's cookie assigns a client, or an empty string.
func poolOfCookie(owner *inventory.Pool, header http.Header) string {
	values := cookies(header, "doproxy_split_"+owner.Name)
	if len(values) == 0 {
		return ""
	}
	text := values[len(values)-1]
	bucket, err := strconv.Atoi(text)
	if isBucket := err == nil && bucket >= 0 && strconv.Itoa(bucket) == text; !isBucket {
		return ""
	}

	weights := owner.SplitWeights()
	for _, pool := range owner.SplitPools() {
		if bucket < weights[pool] {
			return pool
		}
		bucket -= weights[pool]
	}
	return ""
}

func cookies(header http.Header, name string) (values []string) {
	for _, c := range (&http.Request{Header: header}).CookiesNamed(name) {
		values = append(values, c.Value)
	}
	return values
}

// listed returns the comma-separated values of a header.
func listed(header http.Header, name string) (values []string) {
	for _, line := range header.Values(name) {
		for value := range strings.SplitSeq(line, ",") {
			values = append(values, strings.TrimSpace(value))
		}
	}
	return values
}
