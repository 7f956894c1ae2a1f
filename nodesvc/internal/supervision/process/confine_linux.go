package process

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"runtime"

	"github.com/landlock-lsm/go-landlock/landlock"
	ll "github.com/landlock-lsm/go-landlock/landlock/syscall"
	"golang.org/x/term"

	"github.com/stead-io/stead/nodesvc/internal/supervision/process/reaper"
)

// The first versions of Landlock that let a program move files between directories, that cover TCP ports and signals, and that cover Unix
// sockets in the file system.
const landlockOfFiles, landlockMin, landlockOfSockets = 2, 6, 9

// CheckConfinement returns an error unless the kernel can confine processes.
func CheckConfinement() error {
	if architectures[runtime.GOARCH] == 0 {
		return fmt.Errorf("it works on amd64 and arm64, not on %s", runtime.GOARCH)
	}
	return checkLandlock(landlockMin, "6.12")
}

// CheckFileConfinement returns an error unless the kernel is fit for Isolation.ConfineFiles.
func CheckFileConfinement() error { return checkLandlock(landlockOfFiles, "5.19") }

// ConfinesSockets reports whether a confined program without a sandbox is kept from the Unix sockets of others.
func ConfinesSockets() bool { return checkLandlock(landlockOfSockets, "") == nil }

func checkLandlock(needed int, linux string) error {
	if version, _ := ll.LandlockGetABIVersion(); version < needed {
		return fmt.Errorf("it needs version %d of Landlock (Linux %s), and this kernel has %d", needed, linux, max(version, 0))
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
	if !i.Confine {
		return i.confineFiles(child)
	}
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
	child.Path, child.Args = self, reaper.ConfinedArguments(filter, append([]int{port}, i.Connect...), child.Path, child.Args)
	if i.MorePorts && err == nil {
		err = allowPickedPorts(descriptor)
	}
	return os.NewFile(uintptr(descriptor), "rules"), err
}

// confineFiles is confine for Isolation.ConfineFiles.
func (i Isolation) confineFiles(child *exec.Cmd) (rules *os.File, err error) {
	descriptor, _, err := landlock.V3.BestEffort().NewRulesetFD(i.allButHidden()...)
	if err != nil || descriptor < 0 {
		return nil, cmp.Or(err, CheckFileConfinement())
	}
	child.Path, child.Args = self, reaper.ConfinedArguments(nil, []int{reaper.AnyPort}, child.Path, child.Args)
	return os.NewFile(uintptr(descriptor), "rules"), nil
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
