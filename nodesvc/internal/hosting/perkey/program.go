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
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/upstream"
	"github.com/stead-io/stead/internal/annexkey"
	"github.com/stead-io/stead/internal/releasecall"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/hosting/backlog"
	"github.com/stead-io/stead/nodesvc/internal/hosting/network"
	"github.com/stead-io/stead/nodesvc/internal/hosting/releases"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyalarms"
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

var errStuck = errors.New("the key's program has not ended after SIGKILL")

// program is a process that runs in a key's directory.
type program struct {
	*process.Process
	run     string // its directory below runDir
	port    int    // 0: it listens on its socket, or not at all
	token   string
	target  upstream.Target
	backlog *backlog.Queue
	network *network.Network // nil: it is in the machine's
	image   *image           // nil: it has the machine's files
	output  *output          // nil: it goes to an operator
}

// hasDied reports whether the program has ended unasked, and not with status 0.
func (p *program) hasDied() bool {
	return p.HasEnded() && !p.WasTerminated() && !errors.Is(p.Exit(), process.ErrEndedWell)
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

// awaitStatus waits until the reaper has reported a program that is known to be ending.
func (a *activation) awaitStatus() {
	select {
	case <-a.program.Ended():
	case <-a.hurried.Done():
	case <-time.After(endTimeout):
	}
}

func (k *Keeper) newRun() string {
	_ = safedir.Trusted.Mkdir(filepath.Join(k.config.DataDir, runDir), 0o700) // it may have vanished
	return filepath.Join(k.config.DataDir, runDir, strconv.FormatUint(k.runs.Add(1), 10))
}

// launch starts the command of the recipe in the key's directory. prepare completes the command. If launch succeeds, the caller calls endProgram.
func (a *activation) launch(port int, prepare func(*program, *exec.Cmd)) error {
	image, err := a.readImage()
	if err != nil {
		return err
	}
	p := &program{run: a.keeper.newRun(), port: port, token: rand.Text(), image: image}
	socket := filepath.Join(p.run, socketName)
	if p.target = (upstream.Target{Node: api.NodeID(p.token), Address: "unix:" + socket}); port != 0 {
		p.target.Address = net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
	}
	p.backlog = backlog.New(p.target.Address)
	child := a.command(p, a.recipe)
	prepare(p, child)
	isolation, err := a.isolate(p)
	if err == nil {
		err = a.giveNetwork(p, &isolation)
	}
	resolver := isolation.Resolver()
	if err = cmp.Or(err, a.recipe.checkKey(a.key)); err == nil {
		a.register(p)
		p.Process, err = a.keeper.family.Start(child, isolation)
	}
	if err != nil {
		a.release(p)
		return err
	}
	a.keeper.mu.Lock()
	defer a.keeper.mu.Unlock()
	a.program, a.alive, a.started, a.resolver = p, p.Process, time.Now(), resolver
	return nil
}

// command returns that of a recipe, with the paths and variables of a program.
func (a *activation) command(p *program, r recipe) *exec.Cmd {
	seen := a.pathsOf(p)
	port := p.port
	if p.image != nil { // also for an operator's command
		port = p.image.Port
	}
	parts := newReplacer(portPart, strconv.Itoa(port), socketPart, seen.socket, dataPart, seen.data, keyPart, string(a.key),
		releases.FilesPart, cmp.Or(seen.release, releases.FilesPart), releases.SecretPart, cmp.Or(r.secret, releases.SecretPart))
	var argv []string
	for _, word := range r.command {
		argv = append(argv, parts.Replace(word))
	}
	env := a.environment(p, seen)
	for _, variable := range r.env {
		env = append(env, parts.Replace(variable))
	}
	if p.image != nil {
		return &exec.Cmd{Path: argv[0], Args: argv, Dir: cmp.Or(p.image.WorkDir, "/"), Env: env}
	}
	child := exec.Command(releases.Executable(argv[0], a.run.Env, a.run.Files, seen.release), argv[1:]...)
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
func (a *activation) environment(p *program, seen paths) (variables []string) {
	own := []string{"STEAD_KEY=" + api.EncodeKey(a.key), "STEAD_SIDECAR=http://" + a.config.LocalPort + "/" + p.token, process.Unbuffered}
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

func (a *activation) register(p *program) {
	if a.trial != nil {
		a.keeper.trials.Store(p.token, a)
		return
	}
	a.keeper.mu.Lock()
	defer a.keeper.mu.Unlock()
	a.keeper.tokens[p.token] = a
	select {
	case a.keeper.measuring <- struct{}{}:
	default:
	}
}

func (a *activation) release(p *program) {
	a.keeper.trials.Delete(p.token)
	a.keeper.mu.Lock()
	a.alive = nil
	delete(a.keeper.tokens, p.token)
	if p.sharesPorts() {
		delete(a.keeper.ports, p.port)
	}
	a.keeper.mu.Unlock()
	a.config.Forget(p.target)
	if p.network != nil {
		p.network.Close()
	}
	a.keeper.discard(p.run, a.key)
}

// discard throws the directory of a run away.
func (k *Keeper) discard(run string, key []byte) {
	if err := k.trash.Discard(safedir.Trusted, run, key); err != nil {
		k.config.Logger.Warn("cannot remove the temporary files of a key's program", "error", err)
	}
}

// endProgram kills what is left of the program, and returns when that has ended.
func (a *activation) endProgram() {
	p := a.program
	if p == nil {
		return
	}
	p.Kill()
	if !p.IsGone() {
		a.awaitKilled()
	}
	if p.output != nil {
		p.output.close()
		a.watchCPU(nil)
	}
	a.release(p)
}

// awaitKilled waits for a program that is stuck in a system call, as on a hung disk. That call may still change a file, so neither
// the last cut nor the key's next program may begin. If the sidecar has no time left, the writes are undone.
func (a *activation) awaitKilled() {
	a.config.Logger.Warn("a key's program was killed and has not ended; the key waits for it. Check whether a disk or a network file system hangs",
		"key", string(a.key), "pid", a.program.PID())
	if !a.program.AwaitAll(a.keeper.patient) {
		a.fail(errStuck, false)
	}
}

// watchCPU is keyusage.Meter.Watch. A scratch key has no usage.
func (a *activation) watchCPU(cpuTime func() time.Duration) {
	if a.trial == nil {
		a.meter.Watch(cpuTime)
	}
}

// Local returns a handler that passes the requests of programs on to next, each for the key of its program. The first segment of the
// path says which one that is.
func (k *Keeper) Local(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		token, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
		k.mu.Lock()
		a := k.tokens[token]
		k.mu.Unlock()
		if tried, isTried := k.trials.Load(token); isTried {
			a = tried.(*activation)
			if a.trial.refuses(strings.TrimPrefix(r.URL.Path, "/"+token)) {
				errInTrial.WriteTo(w)
				return
			}
		}
		if a == nil {
			api.NewProblem(api.CodeForbidden, "the URL does not begin with the variable STEAD_SIDECAR of a program that runs").WriteTo(w)
			return
		}
		if named := r.Header.Get(api.HeaderKey); named != "" {
			if key, _ := api.DecodeKey(named); string(key) != string(a.key) {
				api.NewProblem(api.CodeForbidden, "a program can act only for its own key").WriteTo(w)
				return
			}
		}
		r.Header.Set(api.HeaderKey, api.EncodeKey(a.key))
		http.StripPrefix("/"+token, next).ServeHTTP(w, r.WithContext(keyalarms.WithDraft(r.Context(), a.run.Alarms)))
	})
}

// checkKey returns an error if a key cannot stand in a command. A shell, or the program's parser of flags, would read more into it.
func (r recipe) checkKey(key []byte) error {
	if releasecall.IsPieceKey(key) {
		return releasecall.ErrReserved
	} else if annexkey.Is(key) {
		return api.NewProblem(api.CodeBadKey, "the key is reserved for usage and logs")
	}
	isPlain := func(c rune) bool {
		return c == '-' || c == '_' || c == '.' || c == '@' || '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
	}
	if r.mentions(keyPart) && (key[0] == '-' || key[0] == '.' || strings.ContainsFunc(string(key), func(c rune) bool { return !isPlain(c) })) {
		return api.NewProblem(api.CodeBadKey, "the command has %s, so a key has only letters, digits and -_.@, and does not begin with - or .", keyPart)
	}
	return nil
}
