package releasecall

import (
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/stead-io/stead/api"
)

// NewScratchKey returns a name that no tenant has, for a key that exists only to try a program.
func NewScratchKey() []byte { return []byte("stead-trial-" + strings.ToLower(rand.Text()[:16])) }

// ownCommand is the text of the zero Choice.
const ownCommand = "command"

// Choice names what a key runs: a release, or with the zero value the sidecar's own command.
type Choice struct {
	Program string
	Release int
}

// ParseChoice reads what String returns.
func ParseChoice(text string) (Choice, error) {
	if text == ownCommand {
		return Choice{}, nil
	}
	program, number, _ := strings.Cut(text, ":")
	release, err := strconv.Atoi(number)
	if program == "" || err != nil || release < 1 {
		return Choice{}, fmt.Errorf("%q is neither %s nor PROGRAM:RELEASE", api.Truncate(text), ownCommand)
	}
	return Choice{program, release}, nil
}

// String returns "command", or a text such as "notes:3".
func (c Choice) String() string {
	if c.Program == "" {
		return ownCommand
	}
	return fmt.Sprintf("%s:%d", c.Program, c.Release)
}

// Describe returns words for a message.
func (c Choice) Describe() string {
	if c.Program == "" {
		return "the command"
	}
	return fmt.Sprintf("release %d of %s", c.Release, c.Program)
}

// ErrNoProgram refuses a new key in a cluster that only runs releases.
var ErrNoProgram = api.NewProblem(api.CodeInvalid, "the nodes have no command, so a new key needs a program").
	InField("program").
	WithNext("after stead deploy NAME, add --program NAME; or give it to all new keys: stead programs default NAME")

// IsNoProgram reports whether a node has responded with ErrNoProgram.
func IsNoProgram(err error) bool {
	problem, isProblem := errors.AsType[*api.Problem](err)
	return isProblem && problem.Code == ErrNoProgram.Code && problem.Field == ErrNoProgram.Field
}
