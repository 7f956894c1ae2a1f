package process

import "syscall"

// A cut pauses all members, and a stop pauses process 1 alone. The kernel does not count pauses, so one SIGCONT would end both.

// pauseMembers is Signal with SIGSTOP or SIGCONT, for a command that is process 1.
func (p *Process) pauseMembers(signal syscall.Signal) {
	p.pauses.Lock()
	defer p.pauses.Unlock()
	p.pauses.isOfAll = signal == syscall.SIGSTOP
	if p.pauses.isOfAll || !p.pauses.isOfFirst {
		p.members.Signal(signal)
		return
	}
	for _, pid := range p.others() {
		_ = syscall.Kill(pid, syscall.SIGCONT) // it may just have ended
	}
}

// pauseFirst pauses process 1 until resumeFirst.
func (p *Process) pauseFirst() {
	p.pauses.Lock()
	defer p.pauses.Unlock()
	p.pauses.isOfFirst = true
	p.signalFirst(syscall.SIGSTOP)
}

// resumeFirst leaves the signal to the end of a pause of all, if there is one.
func (p *Process) resumeFirst() {
	p.pauses.Lock()
	defer p.pauses.Unlock()
	p.pauses.isOfFirst = false
	if !p.pauses.isOfAll {
		p.signalFirst(syscall.SIGCONT)
	}
}

// resumeMissed resumes the others that pauseMembers could not list: a fork that lasts through a pause gives its child the SIGSTOP.
func (p *Process) resumeMissed() {
	p.pauses.Lock()
	defer p.pauses.Unlock()
	if p.pauses.isOfAll {
		return
	}
	for _, pid := range p.others() {
		if s, _ := statusOf(pid); s.isPaused {
			_ = syscall.Kill(pid, syscall.SIGCONT) // it may just have ended
		}
	}
}

// isFirstIdle is false during a pause of all, which hides whether the members have work.
func (p *Process) isFirstIdle() bool {
	p.pauses.Lock()
	defer p.pauses.Unlock()
	return !p.pauses.isOfAll && !p.IsWorking()
}
