package program

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/internal/dirtar"
	"github.com/stead-io/stead/internal/exposure"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/hosting/network"
	"github.com/stead-io/stead/nodesvc/internal/hosting/network/reach"
	"github.com/stead-io/stead/nodesvc/internal/supervision/process"
)

// runDir is a subdirectory of the sidecar's data directory. It has one for each program that runs, with its socket and temporary files.
const runDir = "run"

// Config configures a Host. The settings of package perkey explain the fields that have no comment here.
type Config struct {
	Sandbox, Confine, MorePorts, OwnNetwork bool
	ConfineFiles, SharesCode, HasOtherUser  bool
	Shared, Hidden                          []string
	AllowPorts                              []int
	AllowNets, Exclude                      []string
	StartTimeout                            time.Duration

	Recipe    Recipe // the sidecar's own
	DataDir   string
	LocalPort string
	Machines  func(context.Context) reach.Machines
	Forget    func(upstream.Target)
	// Trash takes the temporary files of programs.
	Trash *safedir.Trash
	// CompleteRequest makes a request for a key look like a proxy's.
	CompleteRequest func(r *http.Request, key []byte)
	Logger          *slog.Logger
	// StartProcess replaces process.Family.Start in tests. It may be nil.
	StartProcess func(*exec.Cmd, process.Isolation) (*process.Process, error)
}

// Host has what the programs of a machine share: ports, turns to start, networks, and room for temporary files.
type Host struct {
	config   Config
	family   *process.Family
	networks *network.Host
	ports    ports
	code     codeCache
	readable exposure.Announcer
	starting chan struct{} // has one for each program that has its turn to start
	running  sync.WaitGroup

	scratches, starts atomic.Uint64
}

// Open returns a Host, or an error if this machine cannot isolate programs as the Config says. It discards what earlier programs have left.
func Open(config Config) (*Host, error) {
	h, err := newHost(config)
	if err != nil {
		return nil, err
	}
	run := filepath.Join(config.DataDir, runDir)
	err = errors.Join(config.Trash.Discard(safedir.Trusted, run, nil), safedir.Trusted.Mkdir(run, 0o700), h.checkIsolation())
	if err == nil && len(config.Recipe.Command) > 0 {
		err = h.shareCode(new(config.isolation("", 0)), config.Recipe.Command, false)
	}
	if err != nil {
		h.Close()
		return nil, err
	}
	return h, nil
}

func newHost(config Config) (h *Host, err error) {
	h = &Host{config: config, networks: network.NewHost(config.Machines), starting: make(chan struct{}, runtime.GOMAXPROCS(0))}
	h.ports.given, h.readable.User = make(map[int]bool), os.Geteuid()
	if config.HasOtherUser {
		h.readable.User = process.OtherUser
	}
	h.family, err = process.NewFamily(fmt.Sprintf("%.8x", sha256.Sum256([]byte(config.DataDir))), config.Logger)
	if config.StartProcess == nil {
		h.config.StartProcess = h.family.Start
	}
	return h, err
}

// Close is called after all programs have ended.
func (h *Host) Close() {
	h.running.Wait()
	h.networks.Close()
	h.readable.Close()
}

// Starts returns how often Start has launched a process.
func (h *Host) Starts() uint64 { return h.starts.Load() }

// Turns returns how many programs may start at a time.
func (h *Host) Turns() int { return cap(h.starting) }

// Resolver returns the resolv.conf that an isolated program would get now.
func (h *Host) Resolver() process.Resolver { return h.config.isolation("", 0).Resolver() }

// NewScratch returns a new path for a temporary directory. The caller makes the directory, and calls Discard.
func (h *Host) NewScratch() string {
	_ = safedir.Trusted.Mkdir(filepath.Join(h.config.DataDir, runDir), 0o700) // it may have vanished
	return filepath.Join(h.config.DataDir, runDir, strconv.FormatUint(h.scratches.Add(1), 10))
}

// Discard throws a temporary directory away that may have files of a key.
func (h *Host) Discard(dir string, key []byte) {
	if err := h.config.Trash.Discard(safedir.Trusted, dir, key); err != nil {
		h.config.Logger.Warn("cannot remove the temporary files of a key's program", "error", err)
	}
}

// ReadArchive calls read with an archive of a directory.
func (h *Host) ReadArchive(dir string, read func(archive io.Reader) error) error {
	reader, writer := io.Pipe()
	h.running.Go(func() { writer.CloseWithError(dirtar.Write(writer, dir)) })
	return errors.Join(read(reader), reader.Close())
}
