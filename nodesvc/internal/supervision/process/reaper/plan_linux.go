package reaper

import (
	"os"
	"strings"
	"syscall"
)

// readPlan reads a file, and closes it.
func readPlan(descriptor int) (Plan, error) {
	defer syscall.Close(descriptor)
	var stat syscall.Stat_t
	if err := syscall.Fstat(descriptor, &stat); err != nil {
		return Plan{}, failed("read the command", err)
	}
	text := make([]byte, stat.Size)
	if _, err := syscall.Pread(descriptor, text, 0); err != nil {
		return Plan{}, failed("read the command", err)
	}
	return decodePlan(string(text)), nil
}

// executable returns the file that the plan starts.
func (p Plan) executable() (string, error) {
	if strings.Contains(p.Path, "/") {
		return p.Path, nil
	}
	var dirs string
	for _, variable := range p.Env {
		if value, isPath := strings.CutPrefix(variable, "PATH="); isPath {
			dirs = value
		}
	}
	for dir := range strings.SplitSeq(dirs, ":") {
		if !strings.HasPrefix(dir, "/") {
			dir = p.Dir + "/" + dir
		}
		if info, err := os.Stat(dir + "/" + p.Path); err == nil && info.Mode().IsRegular() && info.Mode()&0o111 != 0 {
			return dir + "/" + p.Path, nil
		}
	}
	return "", failed("find it in PATH="+dirs, syscall.ENOENT)
}

// failure is an error of a step before the program's start.
type failure struct {
	step  string
	errno syscall.Errno
}

func (f failure) Error() string { return f.step }

// failed returns nil if err is nil. step follows the word "cannot".
func failed(step string, err error) error {
	if err == nil {
		return nil
	}
	if pathError, hasPath := err.(*os.PathError); hasPath {
		err = pathError.Err
	}
	errno, isErrno := err.(syscall.Errno)
	if !isErrno {
		errno = syscall.EIO
	}
	return failure{step, errno}
}

// tellFailure is the last that the reaper sends to a socket.
func tellFailure(socket int, err error) {
	f, hasStep := err.(failure)
	if !hasStep {
		f = failed("", err).(failure)
	}
	tell(socket, -int32(f.errno))
	_ = syscall.Sendto(socket, []byte(f.step), syscall.MSG_NOSIGNAL, nil)
}
