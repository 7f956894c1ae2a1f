package process

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"

	"github.com/landlock-lsm/go-landlock/landlock"
	ll "github.com/landlock-lsm/go-landlock/landlock/syscall"
	"golang.org/x/term"

	"github.com/stead-io/stead/nodesvc/internal/sidecar/process/reaper"
)

// landlockMin is the first version of Landlock that covers files, TCP ports and signals.
const landlockMin = 6

var devices = []string{"/dev/full", "/dev/null", "/dev/random", "/dev/urandom", "/dev/zero"}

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

// PickedPorts returns the range from which the kernel picks a port for a socket that names none.
func PickedPorts() (first, last int, err error) {
	text, err := os.ReadFile("/proc/sys/net/ipv4/ip_local_port_range")
	if err == nil {
		_, err = fmt.Sscan(string(text), &first, &last)
	}
	return first, last, err
}

// confine has a command start by a helper that confines itself first. The caller closes the rules after the start.
func (i Isolation) confine(child *exec.Cmd) (rules *os.File, err error) {
	config, list := landlock.V9.BestEffort(), []landlock.Rule{}
	if i.Sandbox { // its mounts say which files a program has
		config.HandledAccessFS = 0
	} else {
		list = i.fileRules()
		if input, isFile := child.Stdin.(*os.File); isFile && term.IsTerminal(int(input.Fd())) { // for others, /dev/tty is the sidecar's
			list = append(list, landlock.RWFiles("/dev/tty", input.Name()).WithIoctlDev())
		}
	}
	if i.Network != nil { // it says which ports a program has
		config.HandledAccessNet = 0
		i.Listen, i.Connect, i.MorePorts = 0, nil, false
	}
	if i.Listen != 0 {
		list = append(list, landlock.BindTCP(uint16(i.Listen)))
	}
	for _, port := range i.Connect {
		list = append(list, landlock.ConnectTCP(uint16(port)))
	}
	descriptor, _, err := config.NewRulesetFD(list...)
	if err != nil {
		return nil, err
	}
	if descriptor < 0 {
		return nil, CheckConfinement()
	}
	filter, err := detourFilter()
	port := i.Listen
	if i.MorePorts || i.Network != nil {
		port = reaper.AnyPort
	}
	child.Path, child.Args = self, reaper.ConfinedArguments(filter, port, child.Path, child.Args)
	if i.MorePorts && err == nil {
		err = allowPickedPorts(descriptor)
	}
	return os.NewFile(uintptr(descriptor), "rules"), err
}

// allowPickedPorts adds a rule for each of these ports, since Landlock knows no ranges, and one for letting the kernel pick.
func allowPickedPorts(rules int) error {
	first, last, err := PickedPorts()
	if err == nil {
		err = ll.LandlockAddNetPortRule(rules, &ll.NetPortAttr{AllowedAccess: ll.AccessNetBindTCP}, 0)
	}
	for port := first; err == nil && port <= last; port++ {
		err = ll.LandlockAddNetPortRule(rules, &ll.NetPortAttr{AllowedAccess: ll.AccessNetBindTCP | ll.AccessNetConnectTCP, Port: uint64(port)}, 0)
	}
	return err
}

func (i Isolation) fileRules() []landlock.Rule {
	writable := slices.DeleteFunc([]string{i.Data, i.Run}, func(dir string) bool { return dir == "" })
	list := []landlock.Rule{landlock.RWDirs(writable...).WithRefer().WithResolveUnix(), landlock.RWFiles(devices...).IgnoreIfMissing()}
	if i.Release != "" {
		list = append(list, landlock.RODirs(i.Release))
	}
	hidden := realPaths(i.Hidden...)
	for _, path := range realPaths(slices.Concat(systemPaths, i.Shared, []string{"/proc"})...) {
		list = appendReadable(list, path, hidden)
	}
	return list
}

// appendReadable allows all below a path that is not hidden. Landlock has no exceptions, so the rules name what is beside these.
func appendReadable(rules []landlock.Rule, path string, hidden []string) []landlock.Rule {
	info, err := os.Lstat(path)
	switch {
	case err != nil || isBelow(path, hidden...):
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
