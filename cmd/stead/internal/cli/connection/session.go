// Package connection connects a command to its cluster. It finds the members, loads the certificate or token, and opens a Session. It
// also reaches the nodes, and puts a command that changes data there into the history.
package connection

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

// Session is a running command that uses the control API.
type Session struct {
	Client  *client.Client
	Command *cobra.Command
	Out     *output.Printer
	Record  *Record
	// Service is the name of Client's service, or empty for the first one.
	Service string
	// HasIdempotencyKey says that --idempotency-key is set, so the command may be a repetition.
	HasIdempotencyKey bool
}

// NewSession returns the session of a command with a value of --output. The caller closes the client.
func NewSession(command *cobra.Command, members *client.Client, format string) *Session {
	out := output.NewPrinter(command, format)
	return &Session{Client: members, Command: command, Out: out, Record: &Record{members: members, command: command, out: out}}
}

// ForService returns a session like s for another service, which only reads. The caller closes its client.
func (s *Session) ForService(name string) (*Session, error) {
	members, err := s.Client.ForService(name)
	if err != nil {
		return nil, err
	}
	other := *s
	other.Client, other.Service = members, name
	return &other, nil
}

// Context returns the command's context, which has the conditions for reads and writes.
func (s *Session) Context() context.Context { return s.Command.Context() }
