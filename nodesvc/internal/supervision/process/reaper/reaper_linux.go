package reaper

import (
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"
	"unsafe"
)

const (
	confineName = "stead-confine"
	// niceness is by how much a program's priority is lower than the sidecar's.
	niceness = 5
	// tasksMax is how many processes and threads a sandbox can have. It stops a loop of forks until the sidecar has measured it.
	// Limit (programs): the processes and threads in a sandbox.
	tasksMax = 4096
	// inotifyShare is which part of the user's quotas a sandbox can take. The sidecar needs watches for every key that is awake.
	inotifyShare = 8
	killInterval = 10 * time.Millisecond
)

// init runs on the main thread.
func init() {
	if len(os.Args) > 4 && os.Args[0] == confineName {
		println("cannot start", os.Args[3], "confined:", confine(os.Args[1], os.Args[3], os.Args[4:]).Error())
		syscall.Exit(126) // as a shell does
	}
	if len(os.Args) == 1 && os.Args[0] == Name { // the sidecar only wants the namespace of this process
		syscall.Exit(0)
	}
	if len(os.Args) > 2 && strings.HasSuffix(os.Args[0], Name) {
		run(os.Args[1], os.Args[2:])
		syscall.Exit(0)
	}
}

func run(path string, argv []string) {
	own := openScore()
	program, err := start(path, argv, own)
	if err != nil {
		tellFailure(Descriptor, err)
		return
	}
	setAction(actionIgnore, syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP) // these may reach all processes of a service
	tell(Descriptor, int32(program))
	g := &guests{score: own, sockets: make(map[int]int)}
	go collect(program, g)
	g.serve()
	killAll()
}

// collect waits for all processes, and ends the reaper after the last one.
func collect(program int, g *guests) {
	for {
		var status syscall.WaitStatus
		switch ended, err := syscall.Wait4(-1, &status, syscall.WALL, nil); {
		case err == syscall.ECHILD:
			syscall.Exit(0)
		case ended == program:
			tell(Descriptor, int32(status))
			program = 0 // another process may get its id
		default:
			g.ended(ended, status)
		}
	}
}

// start runs on the main thread, whose end sends the parent-death signal.
func start(path string, argv []string, own score) (pid int, err error) {
	const setChildSubreaper = 36
	if _, _, errno := syscall.RawSyscall(syscall.SYS_PRCTL, setChildSubreaper, 1, 0); errno != 0 {
		return 0, errno
	}
	syscall.CloseOnExec(Descriptor)
	if err := awaitNetwork(); err != nil {
		return 0, err
	}
	files := []uintptr{0, 1, 2}
	// The runtime may have opened a file with that number, but none that would be inherited.
	if flags, _, errno := syscall.RawSyscall(syscall.SYS_FCNTL, Descriptor+1, syscall.F_GETFD, 0); errno == 0 && flags == 0 {
		syscall.CloseOnExec(Descriptor + 1)
		files = append(files, Descriptor+1)
	}
	plan := Plan{Path: path, Args: argv, Env: os.Environ()}
	if path == Planned {
		if plan, err = readPlan(PlanDescriptor); err != nil {
			return 0, err
		}
	}
	defer own.raise()()
	if inverted, err := syscall.Getpriority(syscall.PRIO_PROCESS, 0); err == nil {
		_ = syscall.Setpriority(syscall.PRIO_PROCESS, 0, 20-inverted+niceness) // anybody may lower it
	}
	if plan.Root.hasOwnProcesses() {
		return startFirst(plan)
	}
	if os.Getpid() == 1 {
		if err := guardSandbox(plan); err != nil {
			return 0, err
		}
		if err := dropPrivileges(plan.Root); err != nil {
			return 0, err
		}
	}
	if path != Planned && len(argv) > 2 && argv[0] == confineName {
		guardPorts(strings.Fields(argv[2]))
	}
	return spawn(plan, files, false)
}

// startFirst starts the program of an image as process 1. After an error, the reaper's end kills it.
func startFirst(plan Plan) (pid int, err error) {
	lastID := openLastID()
	if err := guardSandbox(plan); err != nil {
		return 0, err
	}
	pid, err = spawnFirst(plan, lastID)
	if err != nil {
		return 0, err
	}
	return pid, dropPrivileges(plan.Root)
}

// spawn starts a command as the leader of a process group, or of a session.
func spawn(plan Plan, files []uintptr, hasSession bool) (pid int, err error) {
	path, err := plan.executable()
	if err != nil {
		return 0, err
	}
	// Only an operator's shell has a terminal as its input. It gets a session of its own, which that terminal controls.
	_, _, errno := syscall.RawSyscall(syscall.SYS_IOCTL, files[0], syscall.TCGETS, uintptr(unsafe.Pointer(new(syscall.Termios))))
	hasTerminal := errno == 0
	if hasTerminal { // a sidecar that a script has started in the background ignores Ctrl-C, and the shell would inherit that
		setAction(actionDefault, syscall.SIGINT)
		defer setAction(actionIgnore, syscall.SIGINT)
	}
	hasSession = hasSession || hasTerminal
	system := &syscall.SysProcAttr{Setpgid: !hasSession, Setsid: hasSession, Setctty: hasTerminal}
	// The end of a sandbox's reaper kills all anyway. And Go would take the reaper for dead in a namespace that does not show it.
	if os.Getpid() != 1 {
		system.Pdeathsig = syscall.SIGKILL
	}
	return syscall.ForkExec(path, plan.Args, &syscall.ProcAttr{Dir: plan.Dir, Env: plan.Env, Files: files, Sys: system})
}

// guardSandbox limits the processes and the inotify watches of a sandbox, and keeps them from the reaper's memory and descriptors, and from its binary.
// It enters the plan's root, if that has one.
func guardSandbox(plan Plan) error {
	const setDumpable, limitOfTasks = 4, 6
	syscall.CloseOnExec(BinaryDescriptor)
	for _, name := range []string{"watches", "instances"} { // a security module may refuse it
		text, _ := os.ReadFile("/proc/sys/fs/inotify/max_user_" + name)
		if quota, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil {
			_ = os.WriteFile("/proc/sys/user/max_inotify_"+name, []byte(strconv.Itoa(max(1, quota/inotifyShare))), 0)
		}
	}
	if plan.Root.isSet() {
		if err := plan.Root.enter(plan.Dir); err != nil {
			return err
		}
	}
	if _, _, errno := syscall.RawSyscall(syscall.SYS_PRCTL, setDumpable, 0, 0); errno != 0 {
		return errno
	}
	var limit syscall.Rlimit
	_ = syscall.Getrlimit(limitOfTasks, &limit) // it cannot fail
	return syscall.Setrlimit(limitOfTasks, &syscall.Rlimit{Cur: min(limit.Cur, tasksMax), Max: min(limit.Max, tasksMax)})
}

// dropPrivileges installs the filter of an image last, because that turns a change of capabilities into nothing.
func dropPrivileges(root Root) error {
	if errno := dropCapabilities(); errno != 0 {
		return errno
	}
	if !root.isSet() {
		return nil
	}
	if errno := installFilter([]byte(root.Filter)); errno != 0 {
		return failed("install a filter with seccomp", errno)
	}
	return nil
}

func tell(socket int, number int32) {
	_ = syscall.Sendto(socket, (*[NumberSize]byte)(unsafe.Pointer(&number))[:], syscall.MSG_NOSIGNAL, nil) // the sidecar may be gone
}

const actionDefault, actionIgnore = 0, 1

// setAction does without os/signal, which is initialized late.
func setAction(handler uint64, signals ...syscall.Signal) {
	const maskSize = 8
	action := [4]uint64{handler}
	for _, signal := range signals {
		_, _, _ = syscall.RawSyscall6(syscall.SYS_RT_SIGACTION, uintptr(signal), uintptr(unsafe.Pointer(&action)), 0, maskSize, 0, 0)
	}
}

// killAll kills all processes, and does not return.
func killAll() {
	if os.Getpid() == 1 {
		syscall.Exit(0) // the kernel kills all at once
	}
	for ; ; time.Sleep(killInterval) {
		for _, pid := range Below(os.Getpid()) {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	}
}

// Below returns the descendants of a process, parents first. While some end, others can be missing.
func Below(pid int) []int {
	pids := []int{pid}
	for i := 0; i < len(pids); i++ {
		tasks := "/proc/" + strconv.Itoa(pids[i]) + "/task/"
		threads, _ := os.ReadDir(tasks) // it fails if the process has ended
		for _, thread := range threads {
			children, _ := os.ReadFile(tasks + thread.Name() + "/children")
			for child := range strings.FieldsSeq(string(children)) {
				if pid, err := strconv.Atoi(child); err == nil {
					pids = append(pids, pid)
				}
			}
		}
	}
	return pids[1:]
}
