package process

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/landlock-lsm/go-landlock/landlock"
	ll "github.com/landlock-lsm/go-landlock/landlock/syscall"
	"golang.org/x/sys/unix"
)

// landlockMin is the first version of Landlock that covers files, TCP ports and signals.
const landlockMin = 6

// rulesDescriptor is where the helper finds its rules.
const rulesDescriptor = 3

var (
	systemPaths = []string{"/bin", "/etc", "/etc/resolv.conf", "/lib", "/lib32", "/lib64", "/opt", "/proc", "/sbin", "/sys", "/usr"}
	devices     = []string{"/dev/full", "/dev/null", "/dev/random", "/dev/urandom", "/dev/zero"}
)

// CheckConfinement returns an error unless the kernel can confine processes.
func CheckConfinement() error {
	if architectures[runtime.GOARCH] == 0 {
		return fmt.Errorf("it works on amd64 and arm64, not on %s", runtime.GOARCH)
	}
	if version, _ := ll.LandlockGetABIVersion(); version < landlockMin {
		return fmt.Errorf("it needs version %d of Landlock (Linux 6.12), and this kernel has %d", landlockMin, max(version, 0))
	}
	return nil
}

// apply has a command start by a helper that confines itself first. The caller closes the rules after the start.
func (c Confinement) apply(child *exec.Cmd) (rules *os.File, err error) {
	list := []landlock.Rule{landlock.RWDirs(c.Writable...).WithRefer().WithResolveUnix(), landlock.RWFiles(devices...).IgnoreIfMissing()}
	hidden := realPaths(c.Hidden)
	for _, path := range realPaths(slices.Concat(systemPaths, c.Readable, []string{child.Path})) {
		list = appendReadable(list, path, hidden)
	}
	if c.Listen != 0 {
		list = append(list, landlock.BindTCP(uint16(c.Listen)))
	}
	for _, port := range c.Connect {
		list = append(list, landlock.ConnectTCP(uint16(port)))
	}
	descriptor, _, err := landlock.V9.BestEffort().NewRulesetFD(list...)
	if err != nil {
		return nil, err
	}
	if descriptor < 0 {
		return nil, CheckConfinement()
	}
	rules = os.NewFile(uintptr(descriptor), "rules")
	child.Path, child.Args, child.ExtraFiles = self, append([]string{confineName, child.Path}, child.Args...), []*os.File{rules}
	return rules, nil
}

// realPaths returns those paths that exist, without symbolic links.
func realPaths(paths []string) (real []string) {
	for _, path := range paths {
		if path, err := filepath.Abs(path); err == nil {
			if path, err = filepath.EvalSymlinks(path); err == nil {
				real = append(real, path)
			}
		}
	}
	return real
}

// appendReadable allows all below a path that is not hidden. Landlock has no exceptions, so the rules name what is beside these.
func appendReadable(rules []landlock.Rule, path string, hidden []string) []landlock.Rule {
	isBelow := func(path, dir string) bool { return strings.HasPrefix(path+"/", strings.TrimSuffix(dir, "/")+"/") }
	info, err := os.Lstat(path)
	switch {
	case err != nil || slices.ContainsFunc(hidden, func(secret string) bool { return isBelow(path, secret) }):
		return rules
	case info.Mode().IsRegular():
		return append(rules, landlock.ROFiles(path).IgnoreIfMissing())
	case !info.IsDir():
		return rules
	case !slices.ContainsFunc(hidden, func(secret string) bool { return isBelow(secret, path) }):
		return append(rules, landlock.RODirs(path).IgnoreIfMissing())
	}
	names, _ := namesIn(path) // what cannot be listed stays out of reach
	for _, name := range names {
		rules = appendReadable(rules, filepath.Join(path, name), hidden)
	}
	return rules
}

// execConfined is the helper. args are the path of the program, and its argv.
func execConfined(args []string) error {
	runtime.LockOSThread() // the program continues this thread
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return err
	}
	var none [2]unix.CapUserData // with those of root, the variables of other processes stay readable
	if err := unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &none[0]); err != nil {
		return err
	}
	if err := ll.LandlockRestrictSelf(rulesDescriptor, 0); err != nil {
		return err
	}
	if err := closeDetours(); err != nil {
		return err
	}
	unix.CloseOnExec(rulesDescriptor)
	return unix.Exec(args[0], args[1:], os.Environ())
}
