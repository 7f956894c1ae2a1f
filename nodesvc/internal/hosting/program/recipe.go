package program

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/annexkey"
	"github.com/stead-io/stead/internal/releasecall"
	"github.com/stead-io/stead/nodesvc/internal/hosting/releases"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/process"
)

// Placeholders in a command and its variables.
const (
	portPart   = "{port}"
	socketPart = "{socket}"
	dataPart   = "{data}"
	keyPart    = "{key}"
)

// Names in the directory of a run.
const (
	socketName    = "socket"
	temporaryName = "tmp"
)

// inherited are the variables that programs get from the sidecar. Others may be secrets.
var inherited = []string{
	"PATH", "LANG", "LANGUAGE", "LC_ALL", "LC_CTYPE", "TZ", "USER", "LOGNAME", "SSL_CERT_DIR", "SSL_CERT_FILE",
	"LD_LIBRARY_PATH", "NODE_PATH", "PYTHONPATH", "VIRTUAL_ENV",
}

// Recipe says how to start a process in a key's directory.
type Recipe struct {
	Command, Env []string
	HealthPath   string
	Secret       string // empty: {secret} is no placeholder
}

// Mentions reports whether the command or a variable has a placeholder.
func (r Recipe) Mentions(placeholder string) bool {
	return slices.ContainsFunc(slices.Concat(r.Command, r.Env), func(word string) bool { return releasecall.HasPlaceholder(word, placeholder) })
}

// CheckKey returns an error if a key cannot stand in a command. A shell, or the program's parser of flags, would read more into it.
func (r Recipe) CheckKey(key []byte) error {
	if releasecall.IsPieceKey(key) {
		return releasecall.ErrReserved
	} else if annexkey.Is(key) {
		return api.NewProblem(api.CodeBadKey, "the key is reserved for usage and logs")
	}
	isPlain := func(c rune) bool {
		return c == '-' || c == '_' || c == '.' || c == '@' || '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
	}
	if r.Mentions(keyPart) && (key[0] == '-' || key[0] == '.' || strings.ContainsFunc(string(key), func(c rune) bool { return !isPlain(c) })) {
		return api.NewProblem(api.CodeBadKey, "the command has %s, so a key has only letters, digits and -_.@, and does not begin with - or .", keyPart)
	}
	return nil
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

// newReplacer replaces placeholders by their values, and those with doubled braces by themselves.
func newReplacer(pairs ...string) *strings.Replacer {
	for _, placeholder := range releasecall.Placeholders {
		pairs = append(pairs, "{"+placeholder+"}", placeholder)
	}
	return strings.NewReplacer(pairs...)
}

// environment returns the variables of a program, except those of its recipe.
func (l *launcher) environment(p *Program, seen paths) (variables []string) {
	own := []string{"STEAD_KEY=" + api.EncodeKey(l.Key), "STEAD_SIDECAR=http://" + l.host.config.LocalPort + "/" + p.Token, process.Unbuffered}
	if p.image != nil {
		return slices.Concat(own, p.image.env)
	}
	for _, name := range inherited {
		if value, isSet := os.LookupEnv(name); isSet {
			variables = append(variables, name+"="+value)
		}
	}
	variables = append(variables, "DATA="+seen.data, "HOME="+seen.data, "TMPDIR="+seen.temporary)
	variables = append(variables, own...)
	if p.port != 0 {
		variables = append(variables, "PORT="+strconv.Itoa(p.port))
	}
	return variables
}
