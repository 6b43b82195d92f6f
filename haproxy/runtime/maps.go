package runtime

import (
	"context"
	"fmt"
	"strings"
)

// Map returns the entries of the map that HAProxy has read from a file whose name begins with prefix, and the id by which commands name
// it; an empty id says that there is none.
func (c *Client) Map(ctx context.Context, prefix string) (id string, entries map[string]string, err error) {
	list, err := c.Ask(ctx, "show map")
	if err != nil {
		return "", nil, err
	}
	for line := range strings.Lines(list[0]) {
		number, rest, _ := strings.Cut(line, " ")
		if strings.HasPrefix(rest, "("+prefix) {
			id = "#" + number
		}
	}
	if id == "" {
		return "", nil, nil
	}
	entries, err = c.mapEntries(ctx, id)
	return id, entries, err
}

// maxMapID limits the search for an unlisted map. HAProxy numbers maps and ACLs together, in the order of their first use.
const maxMapID = 1024

// UnlistedMap is like Map, for the map that HAProxy leaves out of its list. A map's line names every rule that uses it, and is dropped if
// it exceeds tune.bufsize. Such a map has no visible name, so the id is empty unless there is exactly one.
func (c *Client) UnlistedMap(ctx context.Context) (id string, entries map[string]string, err error) {
	list, err := c.Ask(ctx, "show map")
	if err != nil {
		return "", nil, err
	}
	var commands []string
	for number := range maxMapID {
		if !strings.Contains(list[0], fmt.Sprintf("\n%d (", number)) {
			commands = append(commands, fmt.Sprintf("show map #%d", number))
		}
	}
	answers, err := c.Ask(ctx, commands...)
	if err != nil {
		return "", nil, err
	}

	var ids []string
	for i, answer := range answers {
		if !strings.HasPrefix(answer, "Unknown map identifier") {
			ids = append(ids, strings.TrimPrefix(commands[i], "show map "))
		}
	}
	if len(ids) != 1 {
		return "", nil, nil
	}
	entries, err = c.mapEntries(ctx, ids[0])
	return ids[0], entries, err
}

func (c *Client) mapEntries(ctx context.Context, id string) (map[string]string, error) {
	entries := map[string]string{}
	err := c.scan(ctx, func(answer []byte) error {
		for line := range strings.Lines(string(answer)) {
			words := strings.Fields(line)
			if len(words) != 3 {
				return fmt.Errorf("responded %.80q: expected an address, a key and a value", line)
			}
			entries[words[1]] = words[2]
		}
		return nil
	}, "show map "+id)
	return entries, err
}

// AddEntry adds an entry to a map that has none with this key.
func AddEntry(id, key, value string) Command {
	return Command{line: "add map " + id + " " + strings.ReplaceAll(key+" "+value, ";", `\;`)}
}

// ReplaceMap gives a map these entries in place of those that it has, all at once. A *CommandError says that HAProxy refused
// it, and then the map is as it was.
func (c *Client) ReplaceMap(ctx context.Context, id string, entries map[string]string) error {
	const created = "New version created: "
	prepare := "prepare map " + id
	answer, err := c.Ask(ctx, prepare)
	if err != nil {
		return err
	}
	version, isCreated := strings.CutPrefix(answer[0], created)
	if !isCreated {
		return &CommandError{Command: prepare, Answer: answer[0]}
	}
	commands := make([]Command, 0, len(entries))
	for key, value := range entries {
		commands = append(commands, AddEntry("@"+version+" "+id, key, value))
	}
	refusals, err := c.Run(ctx, commands...)
	if err != nil {
		return err
	}
	for _, refusal := range refusals {
		if refusal != nil {
			return refusal
		}
	}
	refusals, err = c.Run(ctx, Command{line: "commit map @" + version + " " + id})
	if err != nil {
		return err
	}
	return refusals[0]
}
