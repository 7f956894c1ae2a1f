package cli

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/scope"
)

// Confirm asks for confirmation on the terminal, unless yes is true. Without a terminal it returns an error.
func Confirm(command *cobra.Command, question string, yes bool) error {
	if yes {
		return nil
	}
	noTerminal := exit.Usage("cannot ask for confirmation without a terminal: add --yes")
	input := command.InOrStdin()
	if !IsDevice(input) {
		return noTerminal
	}
	fmt.Fprintf(command.ErrOrStderr(), "%s [y/N] ", scope.Hint(command, scope.Question(command, question)))
	response, err := bufio.NewReader(input).ReadString('\n')
	if errors.Is(err, io.EOF) {
		return noTerminal
	}
	if err != nil {
		return err
	}
	if word := strings.ToLower(strings.TrimSpace(response)); word != "y" && word != "yes" {
		return errors.New("not confirmed; nothing was done")
	}
	return nil
}

// IsDevice reports whether the input is a terminal or another device, not a file or a pipe.
func IsDevice(input io.Reader) bool {
	file, ok := input.(*os.File)
	if !ok {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}

// IsTerminal reports whether a person can answer a question on the input.
func IsTerminal(input io.Reader) bool {
	file, ok := input.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}
