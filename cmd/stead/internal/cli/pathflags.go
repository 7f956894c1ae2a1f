package cli

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
)

// PathValues are the names that the help texts give to the values of flags which are paths on this machine.
var PathValues = []string{"file", "directory", "pattern", "program"}

var (
	// pathArgument matches the usage line of a command whose argument is a path.
	pathArgument = regexp.MustCompile(`^\S+ \[?(FILE|DIRECTORY|PATH)\b`)
	// urlStart matches what is meant as a URL, also after a program has cleaned it like a path.
	urlStart = regexp.MustCompile(`^\s*(?i:[a-z][a-z0-9+._-]+:/|(file|s3|gs|sftp):)`)
)

// RefuseURLs returns an error if a flag or argument that takes a path has a URL. The system would take s3://bucket for a directory
// named s3: on this machine. The help texts say which of them take paths, so new ones are covered.
func RefuseURLs(command *cobra.Command, args []string) (err error) {
	command.Flags().Visit(func(flag *pflag.Flag) {
		if err == nil {
			err = RefuseURLIn(flag, ValuesOf(flag)...)
		}
	})
	if err == nil && len(args) > 0 && pathArgument.MatchString(command.Use) {
		err = refuseURL(args[0])
	}
	return err
}

// RefuseURLIn returns an error if a flag takes a path, and one of the values is a URL.
func RefuseURLIn(flag *pflag.Flag, values ...string) error {
	if name, _ := pflag.UnquoteUsage(flag); !slices.Contains(PathValues, name) {
		return nil
	}
	for _, value := range values {
		if err := refuseURL(value); err != nil {
			return fmt.Errorf("--%s: %w", flag.Name, err)
		}
	}
	return nil
}

func refuseURL(path string) error {
	start := urlStart.FindString(path)
	if start == "" {
		return nil
	}
	scheme, _, _ := strings.Cut(start, ":") // the rest may have a password
	return exit.WithAdvice(
		fmt.Errorf("a path on this machine is expected, not a URL (%s:...)", scheme),
		"use a local path, and copy the files with another program; if this is a local path, begin it with ./",
	)
}
