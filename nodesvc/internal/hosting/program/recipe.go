package program

import (
	"cmp"
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/stead-io/stead/nodesvc/internal/hosting/releases"
)

// Names in the directory of a run.
const (
	socketName    = "socket"
	temporaryName = "tmp"
)

// Recipe says how to start a process in a key's directory.
type Recipe struct {
	Command, Env []string
	HealthPath   string
	Secret       string // empty: {secret} is no placeholder
}

// Check returns an error if no key could start its program with the Recipe, in a sidecar with a data directory.
func (r Recipe) Check(dataDir string) error {
	const socketPathMax = 107
	if len(r.Command) > 0 && !strings.Contains(r.Command[0], "{") {
		if _, err := exec.LookPath(r.Command[0]); err != nil {
			return fmt.Errorf("cannot start the program of keys: %w", err)
		}
	}
	if longest := filepath.Join(dataDir, runDir, "1000000000", socketName); r.Mentions(socketPart) && len(longest) > socketPathMax {
		return fmt.Errorf("the path of a socket can have %d bytes, and %s has more: use %s, or a shorter --data-dir", socketPathMax, longest, portPart)
	}
	return nil
}

// command returns that of a recipe, with the paths and variables of a program.
func (l *launcher) command(p *Program, r Recipe) *exec.Cmd {
	seen := l.pathsOf(p)
	port := p.port
	if p.image != nil { // also for an operator's command
		port = p.image.Port
	}
	parts := newReplacer(portPart, strconv.Itoa(port), socketPart, seen.socket, dataPart, seen.data, keyPart, string(l.Key),
		releases.FilesPart, cmp.Or(seen.release, releases.FilesPart), releases.SecretPart, cmp.Or(r.Secret, releases.SecretPart))
	var argv []string
	for _, word := range r.Command {
		argv = append(argv, parts.Replace(word))
	}
	env := l.environment(p, seen)
	for _, variable := range r.Env {
		env = append(env, parts.Replace(variable))
	}
	if p.image != nil {
		return &exec.Cmd{Path: argv[0], Args: argv, Dir: cmp.Or(p.image.WorkDir, "/"), Env: env}
	}
	child := exec.Command(releases.Executable(argv[0], l.Run.Env, l.Run.Files, seen.release), argv[1:]...)
	child.Path, _ = filepath.Abs(child.Path) // after an error, the start fails
	child.Dir, child.Env = seen.release, env
	return child
}
