package server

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

// paging is what a request asks of a listing.
type paging struct {
	within      string // what is listed: a token of another listing is refused
	size        int32  // items on the page; 0 is usual, and more than most is most
	usual, most int
	token       string // of the page before; empty for the first
}

// page makes one page of all (AIP-158), with less than it was asked for where those
// would be too many bytes. key orders all and is unique; of what lies beyond the
// token's key the page takes the first. show makes an item's message.
func page[T any, M proto.Message](all []T, key func(T) string, show func(T) M, p paging) (items []M, next string, err error) {
	if p.size < 0 {
		return nil, "", api.Invalid("page_size", p.size, "must not be negative")
	}
	n := min(cmp.Or(int(p.size), p.usual), p.most)
	if p.token != "" {
		raw, err := base64.RawURLEncoding.DecodeString(p.token)
		of, last, ok := strings.Cut(string(raw), "\n")
		if err != nil || !ok || of != p.within {
			return nil, "", api.Invalid("page_token", p.token, "must be the next_page_token of the same listing, or omitted for the first page")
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
			return items, base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, "%s\n%s", p.within, key(all[i-1]))), nil
		}
		items = append(items, m)
	}
	return items, "", nil
}

// chunks cuts what a stream sends into parts of maxPage bytes, or of one item that is
// larger. There is always one, which may be empty.
func chunks[M proto.Message](all []M) (parts [][]M) {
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
