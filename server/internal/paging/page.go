package paging

import (
	"cmp"
	"encoding/base64"
	"fmt"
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

// Page returns one page of all (AIP-158), shortened if it would exceed maxPage. all must be sorted by key, which is unique. show
// converts an item to its message.
func Page[T any, M proto.Message](all []T, key func(T) string, show func(T) M, p Request) (items []M, next string, err error) {
	if p.Size < 0 {
		return nil, "", api.Invalid("page_size", p.Size, "must not be negative")
	}
	n := min(cmp.Or(int(p.Size), p.DefaultSize), p.MaxSize)
	if p.Token != "" {
		raw, err := base64.RawURLEncoding.DecodeString(p.Token)
		of, last, ok := strings.Cut(string(raw), "\n")
		if err != nil || !ok || of != p.Listing {
			return nil, "", api.Invalid("page_token", p.Token, "must be the next_page_token of the same listing, or omitted for the first page")
		}
		for len(all) > 0 && key(all[0]) <= last {
			all = all[1:]
		}
	}
	size := 0
	for i, item := range all {
		m := show(item)
		size += proto.Size(m)
		if i == n || i > 0 && size > maxPage {
			return items, base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, "%s\n%s", p.Listing, key(all[i-1]))), nil
		}
		items = append(items, m)
	}
	return items, "", nil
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
