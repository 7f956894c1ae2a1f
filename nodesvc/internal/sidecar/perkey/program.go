package perkey

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/upstream"
	"github.com/stead-io/stead/internal/releasecall"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/keyalarms"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/process"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/releases"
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

// program is a process that runs in a key's directory.
type program struct {
	*process.Process
	run    string // its directory below runDir
	port   int    // 0: it listens on its socket, or not at all
	token  string
	target upstream.Target
	output *output // nil: it goes to an operator
}

// hasEndedWell reports whether the program has ended with status 0, or after it was told to. It must have ended.
func (p *program) hasEndedWell() bool {
	return p.WasTerminated() || errors.Is(p.Exit(), process.ErrEndedWell)
}

// WasTerminated reports whether the program was told to end, and was not killed at a limit while it did.
func (p *program) WasTerminated() bool { return p.Process.WasTerminated() && p.Cause() == nil }

// crashError returns errCrashed, with what a client may know of the cause. The program may still be ending.
func (p *program) crashError() error {
	if excess := excessIn(p.Cause()); excess != nil {
		return fmt.Errorf("%w: %w", errCrashed, excess)
	}
	return errCrashed
}

// excessIn returns the part of an error that says of what a program has taken too much, or nil.
func excessIn(err error) error {
	if limit, isAbove := errors.AsType[aboveLimit](err); isAbove {
		return limit
	} else if room, isTooLarge := errors.AsType[tooLarge](err); isTooLarge {
		return room
	}
	return nil
}

func (p *program) awaitEnd(limit time.Duration) {
	select {
	case <-p.Ended():
	case <-time.After(limit):
	}
}

func (k *Keeper) newRun() string {
	_ = safedir.Trusted.Mkdir(filepath.Join(k.config.DataDir, runDir), 0o700) // it may have vanished
	return filepath.Join(k.config.DataDir, runDir, strconv.FormatUint(k.runs.Add(1), 10))
}

// launch starts the command of the recipe in the key's directory. prepare completes the command. If launch succeeds, the caller calls endProgram.
func (l *life) launch(port int, prepare func(*exec.Cmd)) error {
	p := &program{run: l.newRun(), port: port, token: rand.Text()}
	socket, seen := filepath.Join(p.run, socketName), l.pathsOf(p)
	if p.target = (upstream.Target{Node: api.NodeID(p.token), Address: "unix:" + socket}); port != 0 {
		p.target.Address = net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
	}
	parts := newReplacer(portPart, strconv.Itoa(port), socketPart, seen.socket, dataPart, seen.data, keyPart, string(l.key),
		releases.FilesPart, cmp.Or(seen.release, releases.FilesPart), releases.SecretPart, cmp.Or(l.recipe.secret, releases.SecretPart))
	var argv []string
	for _, word := range l.recipe.command {
		argv = append(argv, parts.Replace(word))
	}
	child := exec.Command(releases.Executable(argv[0], l.run.Env, l.run.Files, seen.release), argv[1:]...)
	child.Path, _ = filepath.Abs(child.Path) // after an error, the start fails
	child.Dir, child.Env = seen.release, l.environment(p, seen, parts)
	prepare(child)
	isolation, err := l.isolate(p)
	resolver := isolation.Resolver()
	if err = cmp.Or(err, l.recipe.checkKey(l.key)); err == nil {
		l.register(p)
		p.Process, err = l.family.Start(child, isolation)
	}
	if err != nil {
		l.release(p)
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.program, l.alive, l.started, l.resolver = p, p.Process, time.Now(), resolver
	return nil
}

// newReplacer replaces placeholders by their values, and those with doubled braces by themselves.
func newReplacer(pairs ...string) *strings.Replacer {
	for _, placeholder := range releasecall.Placeholders {
		pairs = append(pairs, "{"+placeholder+"}", placeholder)
	}
	return strings.NewReplacer(pairs...)
}

func (l *life) environment(p *program, seen paths, parts *strings.Replacer) (variables []string) {
	for _, name := range inherited {
		if value, isSet := os.LookupEnv(name); isSet {
			variables = append(variables, name+"="+value)
		}
	}
	variables = append(variables, "DATA="+seen.data, "HOME="+seen.data, "TMPDIR="+seen.temporary, "STEAD_KEY="+api.EncodeKey(l.key),
		"STEAD_SIDECAR=http://"+l.config.LocalPort+"/"+p.token)
	if p.port != 0 {
		variables = append(variables, "PORT="+strconv.Itoa(p.port))
	}
	for _, variable := range l.recipe.env {
		variables = append(variables, parts.Replace(variable))
	}
	return variables
}

func (l *life) register(p *program) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tokens[p.token] = l
	select {
	case l.measuring <- struct{}{}:
	default:
	}
}

func (l *life) release(p *program) {
	l.mu.Lock()
	l.alive = nil
	delete(l.tokens, p.token)
	delete(l.ports, p.port)
	l.mu.Unlock()
	l.config.Forget(p.target)
	l.discard(p.run, l.key)
}

// discard throws the directory of a run away.
func (k *Keeper) discard(run string, key []byte) {
	if err := k.trash.Discard(safedir.Trusted, run, key); err != nil {
		k.config.Logger.Warn("cannot remove the temporary files of a key's program", "error", err)
	}
}

// endProgram kills what is left of the program, and returns when that has ended.
func (l *life) endProgram() {
	p := l.program
	if p == nil {
		return
	}
	if p.Kill(); p.output != nil {
		p.output.close()
	}
	l.release(p)
}

// Local returns a handler that passes the requests of programs on to next, each for the key of its program. The first segment of the
// path says which one that is.
func (k *Keeper) Local(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		token, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
		k.mu.Lock()
		l := k.tokens[token]
		k.mu.Unlock()
		if l == nil {
			api.NewProblem(api.CodeForbidden, "the URL does not begin with the variable STEAD_SIDECAR of a program that runs").WriteTo(w)
			return
		}
		if named := r.Header.Get(api.HeaderKey); named != "" {
			if key, _ := api.DecodeKey(named); string(key) != string(l.key) {
				api.NewProblem(api.CodeForbidden, "a program can act only for its own key").WriteTo(w)
				return
			}
		}
		r.Header.Set(api.HeaderKey, api.EncodeKey(l.key))
		http.StripPrefix("/"+token, next).ServeHTTP(w, r.WithContext(keyalarms.WithDraft(r.Context(), l.run.Alarms)))
	})
}

// checkKey returns an error if a key cannot stand in a command. A shell, or the program's parser of flags, would read more into it.
func (r recipe) checkKey(key []byte) error {
	if releasecall.IsPieceKey(key) {
		return releasecall.ErrReserved
	}
	isPlain := func(c rune) bool {
		return c == '-' || c == '_' || c == '.' || c == '@' || '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
	}
	if r.mentions(keyPart) && (key[0] == '-' || key[0] == '.' || strings.ContainsFunc(string(key), func(c rune) bool { return !isPlain(c) })) {
		return api.NewProblem(api.CodeBadKey, "the command has %s, so a key has only letters, digits and -_.@, and does not begin with - or .", keyPart)
	}
	return nil
}
