package dev

import (
	"slices"
	"syscall"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
)

// asProgram turns a key-value node into a service on the Go SDK, which has the same flags. They become variables, so they also reach a
// program behind a script.
func (s processSpec) asProgram(command []string) processSpec {
	for flag := range slices.Chunk(s.args[1:], 2) {
		name, value := flag[0][len("--"):], flag[1]
		s.env = append(s.env, cli.VariableOf(name)+"="+value)
	}
	s.command, s.args = command, nil
	return s
}

// commandLine returns the words that start the process.
func (s processSpec) commandLine(stead string) []string {
	if s.command != nil {
		return s.command
	}
	return append([]string{stead}, s.args...)
}

// askToStop sends the signal for a clean stop. A service on the Go SDK gets what Ctrl-C would send: "go run" and a shell pass no signal
// on, but after SIGINT they wait for their child.
func (p *process) askToStop() {
	hasGroup := p.command.SysProcAttr != nil
	if p.spec.command != nil && hasGroup && !p.hasEnded() {
		_ = syscall.Kill(-p.pid(), syscall.SIGINT) // fails only if all have ended
		return
	}
	_ = p.command.Process.Signal(syscall.SIGTERM) // fails only if the process has ended
}

// programHint says what the command of --sdk must be.
func (c Config) programHint() string {
	if c.Program == nil {
		return ""
	}
	return "\nwith --sdk, the command must be a Go program that calls nodemain.Run"
}
