package s3

import "syscall"

// endWithParent kills the server if the test crashes.
func endWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
