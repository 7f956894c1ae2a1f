package reaper

import "syscall"

const (
	// programScore has the kernel end a program before the sidecar when memory runs out.
	programScore = "1000"
	scorePath    = "/proc/self/oom_score_adj"
)

// score is the descriptor of the reaper's scorePath, or -1. It is opened early, because an image's own /proc lacks the reaper.
type score int

func openScore() score {
	descriptor, _ := syscall.Open(scorePath, syscall.O_RDWR|syscall.O_CLOEXEC, 0)
	return score(descriptor)
}

// raise gives programScore to the processes that start until the caller restores the reaper's own.
func (s score) raise() (restore func()) {
	own := make([]byte, len("-1000\n"))
	size, err := syscall.Pread(int(s), own, 0)
	if err != nil {
		return func() {}
	}
	_, _ = syscall.Pwrite(int(s), []byte(programScore), 0) // a security module may refuse it
	return func() { _, _ = syscall.Pwrite(int(s), own[:size], 0) }
}
