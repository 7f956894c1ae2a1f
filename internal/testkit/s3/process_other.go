//go:build !linux

package s3

import "syscall"

func endWithParent() *syscall.SysProcAttr { return nil }
