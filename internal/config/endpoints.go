package config

import (
	"errors"
	"slices"

	"go.yaml.in/yaml/v4"
)

// WithEtcdEndpoints returns a doproxy.yml with other etcd.endpoints. It keeps comments and unknown keys, and returns text itself if that
// has the endpoints already.
func WithEtcdEndpoints(text []byte, endpoints []string) ([]byte, error) {
	var document yaml.Node
	if err := yaml.Unmarshal(text, &document); err != nil {
		return nil, err
	}
	if len(document.Content) == 0 {
		return nil, errors.New("doproxy.yml is empty")
	}
	list := mappingValue(mappingValue(document.Content[0], "etcd"), "endpoints")
	if list == nil || list.Kind != yaml.SequenceNode {
		return nil, errors.New("doproxy.yml has no list etcd.endpoints")
	}
	if slices.EqualFunc(list.Content, endpoints, func(item *yaml.Node, url string) bool { return item.Value == url }) {
		return text, nil
	}

	list.Content = nil
	for _, url := range endpoints {
		list.Content = append(list.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: url})
	}
	// doproxy-node-setup edits single lines, so none may be wrapped.
	return yaml.Dump(&document, yaml.WithLineWidth(-1), yaml.WithCompactSeqIndent(false))
}

// mappingValue returns the value of a key, or nil. mapping may be nil.
func mappingValue(mapping *yaml.Node, key string) *yaml.Node {
	if mapping == nil || mapping.Kind != yaml.MappingNode {
		return nil
	}
	for pair := range slices.Chunk(mapping.Content, 2) {
		if pair[0].Value == key {
			return pair[1]
		}
	}
	return nil
}
