package cli

import (
	"bytes"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/output"
)

// completionCommand replaces cobra's command, whose bash script fails without the bash-completion package.
func completionCommand() *cobra.Command {
	shells := []string{"bash", "zsh", "fish", "powershell"}
	return &cobra.Command{
		Use: "completion SHELL", Short: "Print a completion script for bash, zsh, fish or powershell",
		Example: "  source <(doproxy completion bash)\n  source <(doproxy completion zsh)\n  doproxy completion fish | source",
		Args: func(_ *cobra.Command, args []string) error {
			switch {
			case len(args) == 0:
				return clierr.ArgumentError("specify a shell: bash, zsh, fish or powershell")
			case len(args) > 1 || !slices.Contains(shells, args[0]):
				return clierr.ArgumentError("unsupported shell " + output.QuoteArgs(args) + ": use bash, zsh, fish or powershell")
			}
			return nil
		},
		ValidArgs: shells, DisableFlagsInUseLine: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			script, err := completionScript(cmd.Root(), args[0])
			if err != nil {
				return err
			}
			_, err = cmd.OutOrStdout().Write(script)
			return clierr.WithWriteError(nil, err)
		},
	}
}

func completionScript(root *cobra.Command, shell string) ([]byte, error) {
	var b bytes.Buffer
	switch shell {
	case "zsh":
		err := root.GenZshCompletion(&b)
		return b.Bytes(), err
	case "fish":
		err := root.GenFishCompletion(&b, true)
		return b.Bytes(), err
	case "powershell":
		err := root.GenPowerShellCompletionWithDesc(&b)
		return b.Bytes(), err
	}
	if err := root.GenBashCompletionV2(&b, true); err != nil {
		return nil, err
	}
	if !bytes.Contains(b.Bytes(), []byte(getWords)) {
		return nil, errors.New("cobra's bash completion script has an unexpected format")
	}
	return bytes.Replace(b.Bytes(), []byte(getWords), []byte(fallbackWords+getWords+"    fi\n"), 1), nil
}

const (
	// getWords is the line of cobra's script that depends on bash-completion.
	getWords = `    _get_comp_words_by_ref "$@" cur prev words cword
`
	// fallbackWords splits the command line at spaces if bash-completion is missing.
	fallbackWords = `    if ! declare -F _get_comp_words_by_ref >/dev/null 2>&1; then
        local line="${COMP_LINE:0:COMP_POINT}"
        read -ra words <<< "${line}"
        if [[ ${line} == *[[:space:]] ]]; then
            words+=("")
        fi
        cword=$((${#words[@]} - 1))
        cur="${words[cword]}"
        prev="${words[cword > 0 ? cword - 1 : 0]}"
    else
`
)
