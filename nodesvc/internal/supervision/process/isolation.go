package process

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// Where a program in a sandbox finds Isolation.Data, Isolation.Release, Isolation.Run and its temporary files.
const (
	SandboxData      = "/data"
	SandboxRelease   = "/release"
	SandboxRun       = "/run/stead"
	SandboxTemporary = "/tmp"
)

// OtherUser is the id of the user and the group of Isolation.HasOtherUser. Distributions give it to no account, whereas the daemons that
// run as nobody could inspect the programs.
const OtherUser = 65530

// systemPaths are what every program may read.
var systemPaths = []string{"/bin", "/etc", "/etc/resolv.conf", "/lib", "/lib32", "/lib64", "/opt", "/sbin", "/sys", "/usr"}

// Isolation says what a program may reach besides the programs, libraries and settings of the system. Without Sandbox, Confine and
// ConfineFiles, it reaches all that the sidecar does.
type Isolation struct {
	// Sandbox gives it its own files, processes and IPC, by namespaces.
	Sandbox bool
	// Confine limits its ports by Landlock, and without a sandbox its files and signals.
	Confine bool
	// ConfineFiles takes away only what is Hidden, and writes below the sidecar's working directory. It is for a program that has neither
	// of the above.
	ConfineFiles bool
	// HasOtherUser has root start the program as OtherUser, so that it reads only what all users may. In a sandbox, it still sees itself as root.
	HasOtherUser bool
	// Root gives a sandbox the files of an image. nil: it has the machine's.
	Root *Root

	Data    string   // the key's directory
	Run     string   // another one that it may write; may be empty
	Release string   // one that it may read although it is hidden; may be empty
	Own     []string // directories in Release in whose place a sandbox has those of Data; none is a symbolic link
	Shared  []string // files and directories that it may read
	Code    []string // more of these, which are absolute; it may also list them if they have hidden entries, as interpreters do
	Hidden  []string // files and directories that are left out of these and of the system's

	Listen    int   // a TCP port; 0: none
	Connect   []int // TCP ports, of any host
	MorePorts bool  // it may bind and connect to all ports that the kernel picks from

	// Network is the sandbox's own, and decides on ports in place of Confine. Nil: the program is in the machine's network.
	Network Network
}

// usesLandlock reports whether a helper restricts the program before it starts.
func (i Isolation) usesLandlock() bool { return i.Root == nil && (i.Confine || i.ConfineFiles) }

// Readable returns the paths of the machine that a program in a sandbox, or a confined one, can read.
func (i Isolation) Readable() []string { return slices.Concat(systemPaths, i.Shared, i.Code) }

// Network is the sidecar's side of a sandbox's own network.
type Network interface {
	// ReaperEnd returns the file that the reaper gets as reaper.SocketsDescriptor.
	ReaperEnd() *os.File
	// SetUp is called after the reaper's start. The reaper starts the program only if it succeeds.
	SetUp() error
}

// Resolver identifies the file that a program has as /etc/resolv.conf. It is zero if the program would see one that replaces it.
type Resolver struct {
	path  string
	inode uint64
}

// Resolver returns that of a program that starts now. If the file is outside of /etc, a program is given the file itself, because its
// directory may have sockets of the system.
func (i Isolation) Resolver() Resolver {
	var stat syscall.Stat_t
	if !i.Sandbox && !i.Confine {
		return Resolver{}
	}
	real := realPaths("/etc/resolv.conf")
	if len(real) == 0 || isBelow(real[0], "/etc") || syscall.Stat(real[0], &stat) != nil {
		return Resolver{}
	}
	return Resolver{real[0], stat.Ino}
}

// realPaths returns those paths that exist, without symbolic links.
func realPaths(paths ...string) (real []string) {
	for _, path := range paths {
		if path, err := filepath.Abs(path); err == nil {
			if path, err = filepath.EvalSymlinks(path); err == nil {
				real = append(real, path)
			}
		}
	}
	return real
}

// isBelow reports whether a path is one of some directories, or is in one.
func isBelow(path string, dirs ...string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return strings.HasPrefix(path+"/", strings.TrimSuffix(dir, "/")+"/") })
}
