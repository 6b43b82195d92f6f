package unit

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/doproxy/doproxy/internal/testutil/need"
)

// compareModules prints each module of an archive whose syntax tree or line numbers differ from those of its source.
const compareModules = `
import ast, difflib, pathlib, sys, zipfile

class Untyped(ast.NodeTransformer):
    def visit_ClassDef(self, node):  # a dataclass needs the types of its fields
        node.body = [item if isinstance(item, ast.AnnAssign) else self.visit(item) for item in node.body]
        return node

    def visit_AnnAssign(self, node):
        return ast.Assign([node.target], node.value, lineno=node.lineno)

def describe(text):
    tree = Untyped().visit(ast.parse(text))
    for node in ast.walk(tree):
        if isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant):
            node.value.value = ""
        node.returns = None
        if isinstance(node, ast.arg):
            node.annotation = None
    return ast.dump(tree, indent=1).split("\n") + [str(node.lineno) for node in ast.walk(tree) if isinstance(node, ast.stmt)]

for source in pathlib.Path("python").glob("*.py"):
    packed = zipfile.Path(sys.argv[1], source.name)
    for line in difflib.unified_diff(describe(source.read_text()), describe(packed.read_text()), str(source), "packed"):
        print(line)
`

func TestMinifiedUnitIsItsSource(t *testing.T) {
	need.Installed(t, "python3")
	archive := filepath.Join(t.TempDir(), "unit.pyz")
	if err := os.WriteFile(archive, zipapp(), 0o600); err != nil {
		t.Fatal(err)
	}

	diff, err := exec.CommandContext(t.Context(), "python3", "-ISB", "-X", "utf8", "-c", compareModules, archive).CombinedOutput()
	if err != nil || len(diff) > 0 {
		t.Errorf("the packed modules differ from their source (%v):\n%s", err, diff)
	}
	t.Log(len(packedScript()), "bytes of user data")
}
