package paging

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"iter"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
)

// maxPage limits a response's items, in bytes. gRPC clients accept 4 MB by default.
const maxPage = 2 << 20

// Request selects a page.
type Request struct {
	Listing              string // identifies the list; tokens of other lists are rejected
	Size                 int32  // zero means DefaultSize; capped at MaxSize
	DefaultSize, MaxSize int
	Token                string // from the previous page; empty for the first
}

// LastKey returns the key of the previous page's last item, or "" for the first page. It fails if the request is invalid.
func (p Request) LastKey() (string, error) {
	if p.Size < 0 {
		return "", api.Invalid("page_size", p.Size, "must not be negative")
	}
	if p.Token == "" {
		return "", nil
	}
	raw, err := base64.RawURLEncoding.DecodeString(p.Token)
	of, last, ok := strings.Cut(string(raw), "\n")
	if err != nil || !ok || of != p.Listing {
		return "", api.Invalid("page_token", p.Token, "must be the next_page_token of the same listing, or omitted for the first page")
	}
	return last, nil
}

// Page returns one page of all (AIP-158), shortened if it would exceed maxPage. all must be sorted by key, which is unique. show
// converts an item to its message.
func Page[T any, M proto.Message](all []T, key func(T) string, show func(T) M, p Request) (items []M, next string, err error) {
	last, err := p.LastKey()
	if err != nil {
		return nil, "", err
	}
	for p.Token != "" && len(all) > 0 && key(all[0]) <= last {
		all = all[1:]
	}
	items, next = Fill(slices.Values(all), key, show, p)
	return items, next, nil
}

// Fill is Page for the items that follow the previous page, in any order. It takes at most one more than fit.
func Fill[T any, M proto.Message](rest iter.Seq[T], key func(T) string, show func(T) M, p Request) (items []M, next string) {
	limit := min(cmp.Or(int(p.Size), p.DefaultSize), p.MaxSize)
	size, last := 0, ""
	for item := range rest {
		m := show(item)
		size += proto.Size(m)
		if len(items) == limit || len(items) > 0 && size > maxPage {
			return items, base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, "%s\n%s", p.Listing, last))
		}
		items = append(items, m)
		last = key(item)
	}
	return items, ""
}

// Chunks splits items into parts of at most maxPage bytes, or of one larger item. It returns at least one part, which may be empty.
func Chunks[M proto.Message](all []M) (parts [][]M) {
	from, size := 0, 0
	for i, m := range all {
		n := proto.Size(m)
		if i > from && size+n > maxPage {
			parts = append(parts, all[from:i])
			from, size = i, 0
		}
		size += n
	}
	return append(parts, all[from:])
}
