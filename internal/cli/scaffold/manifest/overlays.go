package manifest

import (
	"fmt"
	"io/fs"
	"path"
	"slices"

	"github.com/doproxy/doproxy/internal/config"
)

// isKamalDestination reports whether a file is named like those that Kamal merges into the deploy.yml beside them.
func isKamalDestination(name string) bool {
	matches, _ := path.Match("deploy.*.yml", path.Base(name)) // the pattern is valid
	return matches
}

// inheritKamalBase completes a destination's settings with those of its deploy.yml.
func (r *reader) inheritKamalBase(root *node) error {
	if !isKamalDestination(r.Files[0]) {
		return nil
	}
	name := path.Join(path.Dir(r.Files[0]), "deploy.yml")
	data, err := fs.ReadFile(r.folder, name)
	if err != nil {
		return fmt.Errorf("extends %s, which cannot be read: %w", name, err)
	}
	base, err := r.parseKamal(textOf(data))
	if err != nil {
		return fmt.Errorf("extends %s, which %w", name, err)
	}

	r.Files = append(r.Files, name)
	root.inherit(base)
	return nil
}

// inherit adds the keys that a mapping lacks, at any depth. Lists are not merged.
func (n *node) inherit(base *node) {
	for _, inherited := range base.children {
		switch own := n.at(inherited.key); {
		case own == nil:
			n.children = append(n.children, inherited)
		case own.isMapping() && inherited.isMapping():
			own.inherit(inherited)
		}
	}
}

// noteComposeBase names the usual Compose file beside one with another name, and takes its volumes for the warning about local data.
// Only Compose's command line says whether the one extends the other.
func (r *reader) noteComposeBase() {
	folder, own := path.Split(r.Files[0])
	if slices.Contains(usualFiles, usualFile{own, config.Compose}) {
		return
	}
	for _, file := range usualFiles {
		name := folder + file.name
		data, err := fs.ReadFile(r.folder, name)
		if file.format != config.Compose || err != nil {
			continue
		}
		r.Notes.Add(fmt.Sprintf("if you deploy with both files, pass the result of `docker compose -f %s -f %s config --no-interpolate` "+
			"to --from", Quote(name), Quote(r.Files[0])), name)

		base := reader{Manifest: Manifest{Files: []string{name}}, folder: r.folder}
		if base.readCompose(textOf(data)) == nil {
			r.Volumes = append(r.Volumes, base.Volumes...)
		}
	}
}
