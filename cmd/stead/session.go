package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api/client"
)

// clientCommand is a running command that uses the control API.
type clientCommand struct {
	Client  *client.Client
	command *cobra.Command
	out     *printer
	record  *dataRecord
	// hasIdempotencyKey says that --idempotency-key is set, so the command may be a repetition.
	hasIdempotencyKey bool
}

// newSession returns the session of a command with a value of --output. The caller closes the client.
func newSession(command *cobra.Command, members *client.Client, format string) *clientCommand {
	out := newPrinter(command, format)
	return &clientCommand{Client: members, command: command, out: out, record: &dataRecord{members: members, command: command, out: out}}
}

// Context returns the command's context, which has the conditions for reads and writes.
func (s *clientCommand) Context() context.Context { return s.command.Context() }
