package cli

import (
	"errors"
	"strconv"
	"testing"

	"github.com/spf13/cobra"
)

func TestLargeIntegerIsOutOfRange(t *testing.T) {
	cmd := &cobra.Command{}
	cmd.Flags().Int32("count", 0, "")
	parseStrictly(cmd)

	if err := cmd.Flags().Set("count", "3000000000"); !errors.Is(err, strconv.ErrRange) {
		t.Errorf("got %v, want %v", err, strconv.ErrRange)
	}
}
