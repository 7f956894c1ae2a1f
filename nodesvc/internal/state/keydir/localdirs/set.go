package localdirs

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// Config configures a Set.
type Config struct {
	Root  string // has the directories of all keys, as SLOT/KEY/data; absolute
	Aside string // directory for files whose bytes the replicas do not have
	// Alias is the path at which each program finds its directory, if it runs in a sandbox.
	Alias string
	// Locate returns the path of a key's directory if one service has all of them. Root then has only their stamps.
	Locate func(key []byte) string
	// Scratch is a directory on the mount of these paths, for files that are not whole yet.
	Scratch    string
	Store      *keystate.Store
	Audits     *audit.Queue   // its keeper calls keydir.Directory.Audit and keydir.Host.Files
	Exclude    Patterns       // of files that are not replicated
	AppendOnly Patterns       // of files of which only the end is read
	Trash      *safedir.Trash // for what a program has left. It may be nil
	// IsUnwanted reports whether an operator waits for the end of a key's long cut or wake. It may be nil.
	IsUnwanted func(key []byte) bool
	// MayPlace returns an error unless a wake may write so many bytes. It may be nil.
	MayPlace func(bytes uint64) error
	// AwaitEvents replaces dirwatch.Set.Wait in tests, whose fake clock stands still during a system call. It may be nil.
	AwaitEvents func() bool
	// Warn tells the operator of a file whose bytes are not replicated. It must not wait.
	Warn   func(api.FileWarning)
	Logger *slog.Logger // nil: the default one
}

// Set is the directories that keys have on a node.
type Set struct {
	Config Config
	Boot   string            // the kernel's boot id
	gone   map[api.Slot]bool // at the last Sweep
}

// Open returns a Set, if its file system can have the directories.
func Open(config Config) (*Set, error) {
	config.Logger = cmp.Or(config.Logger, slog.Default())
	if err := MakeOwn(config.Root); err != nil {
		return nil, err
	}
	checked := cmp.Or(config.Scratch, config.Root)
	root, err := os.Open(checked)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(dbdisk.CheckFileSystem(root), root.Close()); err != nil {
		return nil, fmt.Errorf("cannot keep directories in %s: %w", checked, err)
	}
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // if there is none, no stamp is trusted
	return &Set{Config: config, Boot: string(boot)}, nil
}

// IsShared reports whether one service has the directories of all keys.
func (s *Set) IsShared() bool { return s.Config.Locate != nil }

// interruptAfter is how long a cut or a wake goes on although it is unwanted.
const interruptAfter = 5 * time.Second

// CheckWanted returns ErrInterrupted if an operator waits for work on a key that has taken long.
func (s *Set) CheckWanted(key []byte, began time.Time) error {
	if s.Config.IsUnwanted != nil && time.Since(began) > interruptAfter && s.Config.IsUnwanted(key) {
		return ErrInterrupted
	}
	return nil
}
