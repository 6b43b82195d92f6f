package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// completeTime is how long a Tab may take.
const completeTime = time.Second

// forCompletion runs f on a session that is silent and soon over.
func (c *commands) forCompletion(cmd *cobra.Command, f func(*session) []string) ([]string, cobra.ShellCompDirective) {
	s, err := c.open(cmd)
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	defer s.Close()
	if s.ctx == nil {
		s.ctx = context.Background()
	}
	ctx, cancel := context.WithTimeout(s.ctx, completeTime)
	defer cancel()
	s.ctx, s.out, s.err = ctx, &output{w: io.Discard}, io.Discard
	return f(s), cobra.ShellCompDirectiveNoFileComp
}

// completer completes an argument or the value of a flag.
type completer = func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective)

// offer completes up to so many arguments, or any number if most is 0, each with another of the words. What a word is stands behind a tab.
func (c *commands) offer(most int, words func(s *session, args []string) []string) completer {
	return func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if most > 0 && len(args) >= most {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		all, directive := c.forCompletion(cmd, func(s *session) []string { return words(s, args) })
		return slices.DeleteFunc(slices.Compact(all), func(line string) bool {
			word, _, _ := strings.Cut(line, "\t")
			return !strings.HasPrefix(word, prefix) || slices.Contains(args, word)
		}), directive
	}
}

// wordsOf are those of messages, without the empty ones.
func wordsOf[T proto.Message](items []T, word func(T) string) (words []string) {
	for _, item := range items {
		if text := word(cleaned(item)); text != "" {
			words = append(words, text)
		}
	}
	return words
}

func (s *session) poolWords(suffix string) []string {
	pools, _ := s.listPools()
	return wordsOf(pools, func(p *doproxyv1.Pool) string {
		return fmt.Sprintf("%s%s\tdesired %d, serving %d", poolID(p.GetName()), suffix, p.GetDesired(), p.GetServing())
	})
}

// completePools is for up to so many pools, or any number if most is 0.
func (c *commands) completePools(most int) completer {
	return c.offer(most, func(s *session, _ []string) []string { return s.poolWords("") })
}

func (c *commands) completeScale(cmd *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
	if strings.Contains(prefix, "=") {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	words, directive := c.offer(0, func(s *session, _ []string) []string { return s.poolWords("=") })(cmd, nil, prefix)
	return words, directive | cobra.ShellCompDirectiveNoSpace
}

// completeDroplets offers hostnames: an index means nothing before a print.
func (c *commands) completeDroplets() completer {
	return c.offer(0, func(s *session, _ []string) []string {
		list, _ := s.listDroplets("")
		return wordsOf(list.GetDroplets(), func(d *doproxyv1.Droplet) string {
			return fmt.Sprintf("%s\t%s in %s, id %s", d.GetHostname(), phaseWord(d.GetPhase()), poolID(d.GetPool()), idOf(d.GetId()))
		})
	})
}
