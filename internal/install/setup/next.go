package setup

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/remote/openssh"
	"github.com/doproxy/doproxy/inventory/secret"
)

// nextCommand returns the command that sets up another machine like this one. It omits this machine's name and address.
func (o options) nextCommand(store string) string {
	words := []string{"doproxy", "setup"}
	for _, address := range o.reservedIPv6 {
		words = append(words, "--reserved-ipv6", address)
	}
	if o.reservedOnly {
		words = append(words, "--reserved-only")
	}
	if store == config.StoreRaft { // the cluster provides the other settings
		return strings.Join(append(words, "--join"), " ")
	}

	if o.api {
		words = append(words, "--api")
	}
	if o.noCloud {
		words = append(words, "--no-cloud")
	}
	if o.allowsOAuth {
		words = append(words, "--"+secret.AllowOAuthFlag)
	}
	if o.tokenFile != "" {
		words = append(words, "--token-file", o.tokenFile)
	}
	return strings.Join(lists.Map(append(words, cmp.Or(o.file, "doproxy.yml")), shellWord), " ")
}

var plainWord = regexp.MustCompile(`^[\w./:-]+$`)

// shellWord quotes a word only if a shell needs that.
func shellWord(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	return openssh.Quote(word)
}
