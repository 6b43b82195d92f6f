package manifest

import (
	"cmp"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

// composeReference matches $$, $NAME, and ${NAME} with an optional operator and operand. The operand may have two levels of references.
var composeReference = lazyregexp.New(`\$(?:\$|([A-Za-z_]\w*)|\{(\w+)(?::?([-?+])((?:[^{}]|\{(?:[^{}]|\{[^{}]*\})*\})*))?\})`)

const fixDefault = "its default was used: correct the pool file if .env or the environment has another value in production"

// interpolate replaces Compose's references with their defaults. Those without one, and those to secrets, remain as ${NAME}.
func interpolate(n *node) {
	var resolve func(string) string
	resolve = func(found string) string {
		if found == "$$" {
			return "$"
		}
		m := composeReference.FindStringSubmatch(found)
		name, operator, operand := cmp.Or(m[1], m[2]), m[3], m[4]
		hasDefault := operator == "-" && strings.TrimSpace(operand) != ""
		if hasDefault && !isSecretVariable(name, variable{value: operand}) {
			n.defaulted = append(n.defaulted, "${"+name+"}")
			return composeReference.ReplaceAllStringFunc(operand, resolve)
		}
		n.isComputed = true
		return "${" + name + "}"
	}
	n.value = composeReference.ReplaceAllStringFunc(n.value, resolve)
}
