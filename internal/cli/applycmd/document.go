package applycmd

import (
	"fmt"
	"io"
	"os"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/ui/view"
)

// readDocument parses a file of pools and settings, which is - for standard input, and prints its warnings.
func readDocument(s *session.Session, file string) (*session.Document, error) {
	name, data, err := readInput(s, file)
	if err != nil {
		return nil, err
	}

	doc, err := s.Options.Parse(name, data)
	if err != nil {
		return nil, err
	}
	if len(doc.Pools) == 0 && doc.Settings == nil {
		return nil, fmt.Errorf("%s defines no pools or settings: add pools, limits or ingress", name)
	}

	for _, warning := range doc.Warnings {
		s.Warnf("%s", output.Sanitize(warning))
	}
	return doc, nil
}

// readInput returns a file's name in messages, and enough of its content for the parser to reject one that is too large.
func readInput(s *session.Session, file string) (name string, data []byte, err error) {
	const limit = config.MaxFile + 1
	if file == "-" {
		data, err = io.ReadAll(io.LimitReader(s.In, limit))
		return "<stdin>", data, err
	}

	f, err := os.Open(file)
	if err != nil {
		return "", nil, err
	}
	defer f.Close()
	data, err = io.ReadAll(io.LimitReader(f, limit))
	return file, data, err
}

// unreadableFile makes a usage error of a file that cannot be read or parsed.
func unreadableFile(s *session.Session, err error) error {
	return &clierr.Failure{Op: s.Op, Err: err, Exit: clierr.ExitUsage}
}

// describeContents summarizes a document for the confirmation prompt.
func describeContents(doc *session.Document) string {
	var list []string
	if n := len(doc.Pools); n > 0 {
		list = append(list, prose.CountAs(n, "pool", "pools"))
	}
	if doc.Settings != nil {
		list = append(list, "the settings")
	}
	return view.List(list)
}
