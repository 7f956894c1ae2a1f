package cli

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"

	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/internal/assignments"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/internal/textfile"
)

// TokenVariable has an operator's token. There is no flag for it, because all users of a machine can see command lines.
const TokenVariable = EnvironmentPrefix + "TOKEN"

// tokenMax is the maximum length of a token in bytes.
const tokenMax = 4 << 10

// ReadToken returns a function that returns the token in a file. The file is reloaded when it changes. If path is empty,
// ReadToken returns nil.
func ReadToken(path string, logger *slog.Logger) (func() string, error) {
	if path == "" {
		return nil, nil
	}
	read := func() (*string, error) {
		content, err := os.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("cannot read the token: %w", err)
		}
		text, err := textfile.Decode(content)
		if err != nil {
			return nil, fmt.Errorf("cannot read the token in %s: %w", path, err)
		}
		token := strings.TrimSpace(assignments.CutComment(strings.TrimSpace(string(text))))
		if err := CheckToken(token); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		return &token, nil
	}
	loaded, err := durable.NewReloading([]string{path}, read, func(err error) {
		if err != nil {
			logger.Warn("the new token is invalid; the previous one stays in use", "error", err)
			return
		}
		logger.Info("using the new token")
	})
	if err != nil {
		return nil, exit.AsUsage(err)
	}
	return func() string { return *loaded.Get() }, nil
}

// CheckToken returns an error if a token is invalid. The error does not quote it.
func CheckToken(token string) error {
	switch {
	case token == "":
		return errors.New("the token is empty")
	case len(token) > tokenMax || strings.ContainsFunc(token, func(c rune) bool { return c <= ' ' || c > '~' }):
		return errors.New("the token is too long, or has spaces or characters that are not printable ASCII")
	}
	return nil
}
