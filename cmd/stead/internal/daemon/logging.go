package daemon

import (
	"io"
	"log"
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
)

// Log formats.
const (
	LogText = "text"
	LogJSON = "json"
)

// AddLogFlags adds --log-level and --log-format.
func AddLogFlags(command *cobra.Command, level, format *string) {
	command.Flags().StringVar(level, "log-level", "info", "debug, info, warn or error")
	command.Flags().StringVar(format, "log-format", LogText, "text or json")
	cli.CompleteWords(command, "log-level", "debug", "info", "warn", "error")
	cli.CompleteWords(command, "log-format", LogText, LogJSON)
}

// LevelUsage is the format of the error for an unknown level.
const LevelUsage = "--log-level is debug, info, warn or error, not %q"

// NewLogger returns a logger that writes to stderr.
func NewLogger(stderr io.Writer, level, format string) (*slog.Logger, error) {
	var from slog.Level
	if err := from.UnmarshalText([]byte(level)); err != nil {
		return nil, exit.Usage(LevelUsage, level)
	}
	return newLoggerAt(stderr, from, format)
}

func newLoggerAt(stderr io.Writer, level slog.Leveler, format string) (*slog.Logger, error) {
	options := &slog.HandlerOptions{Level: level}
	var handler slog.Handler
	switch format {
	case LogText:
		handler = slog.NewTextHandler(stderr, options)
	case LogJSON:
		handler = slog.NewJSONHandler(stderr, options)
	default:
		return nil, exit.Usage("--log-format is text or json, not %q", format)
	}
	// Clients of net/http log invalid data of servers with package log. This gives these lines a level and a format.
	log.SetFlags(0)
	log.SetOutput(slog.NewLogLogger(handler, slog.LevelDebug).Writer())
	return slog.New(handler), nil
}
