package process

import "syscall"

// A cut pauses all members, and a stop pauses process 1 alone. The kernel does not count pauses, so one SIGCONT would end both.

// pauseMembers is Process.Signal with SIGSTOP or SIGCONT, for a command that is process 1.
func (f *firstProcess) pauseMembers(signal syscall.Signal) {
	f.pauses.Lock()
	defer f.pauses.Unlock()
	f.pauses.isOfAll = signal == syscall.SIGSTOP
	if f.pauses.isOfAll || !f.pauses.isOfFirst {
		f.process.members.signal(signal)
		return
	}
	for _, pid := range f.process.others() {
		_ = syscall.Kill(pid, syscall.SIGCONT) // it may just have ended
	}
}

// pause pauses process 1 until resume.
func (f *firstProcess) pause() {
	f.pauses.Lock()
	defer f.pauses.Unlock()
	f.pauses.isOfFirst = true
	f.signal(syscall.SIGSTOP)
}

// resume leaves the signal to the end of a pause of all, if there is one.
func (f *firstProcess) resume() {
	f.pauses.Lock()
	defer f.pauses.Unlock()
	f.pauses.isOfFirst = false
	if !f.pauses.isOfAll {
		f.signal(syscall.SIGCONT)
	}
}

// resumeMissed resumes the others that pauseMembers could not list: a fork that lasts through a pause gives its child the SIGSTOP.
func (f *firstProcess) resumeMissed() {
	f.pauses.Lock()
	defer f.pauses.Unlock()
	if f.pauses.isOfAll {
		return
	}
	for _, pid := range f.process.others() {
		if s, _ := statusOf(pid); s.isPaused {
			_ = syscall.Kill(pid, syscall.SIGCONT) // it may just have ended
		}
	}
}

// isIdle is false during a pause of all, which hides whether the members have work.
func (f *firstProcess) isIdle() bool {
	f.pauses.Lock()
	defer f.pauses.Unlock()
	return !f.pauses.isOfAll && !f.process.IsWorking()
}
