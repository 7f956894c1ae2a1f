//go:build !linux

package shell

import "os"

func useUTF8(*os.File) error { return nil }
