package paging

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
)

// maxPage is how many bytes of items an answer has. What it has beside them is
// small: clients of gRPC take 4 MB, unless they say otherwise.
const maxPage = 2 << 20

// Request is what a request asks of a listing.
type Request struct {
	Listing              string // what is listed: a token of another listing is refused
	Size                 int32  // items on the page; 0 is usual, and more than most is most
	DefaultSize, MaxSize int
	Token                string // of the page before; empty for the first
}

// Page makes one page of all (AIP-158), with less than it was asked for where those
// would be too many bytes. key orders all and is unique; of what lies beyond the
// token's key the page takes the first. show makes an item's message.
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

// Chunks cuts what a stream sends into parts of maxPage bytes, or of one item that is
// larger. There is always one, which may be empty.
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
