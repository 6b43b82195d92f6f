package config

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/doproxy/doproxy/internal/config/envfile"
	"github.com/doproxy/doproxy/internal/model/lazyregexp"
	"github.com/doproxy/doproxy/inventory/schema"
)

var variableReference = lazyregexp.New(`\$\{[A-Za-z_]`)

// programTexts are the keys of scripts and pages, in which ${NAME} is the syntax of a shell or of JavaScript.
var programTexts = []string{"user_data", "setup", "shutdown", "page", "error_page", "body"}

// warnOfExpansion warns of a text that Docker Compose or a shell would expand. As in an env file, single quotes mark it as literal, and
// so does a block.
func (d *decoder) warnOfExpansion(path string, n *yaml.Node, f *schema.Field) {
	if n.Style&(yaml.SingleQuotedStyle|yaml.LiteralStyle|yaml.FoldedStyle) != 0 || slices.Contains(programTexts, f.Name) {
		return
	}

	check := f.Tag.Get("check")
	isShellScript := check == "argument" && strings.Contains(n.Value, " ") // as in [sh, -c, "exec app ${PORT}"]
	isExpandable := variableReference.MatchString(n.Value) || (check == "env" && envfile.IsExpandable(n.Value))
	if isExpandable && !isShellScript {
		d.warnAt(n.Line, path, envfile.ExpansionWarning(path[strings.LastIndex(path, ".")+1:]))
	}
}
