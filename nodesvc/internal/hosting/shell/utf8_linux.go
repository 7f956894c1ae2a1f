package shell

import (
	"os"

	"golang.org/x/sys/unix"
)

// useUTF8 has Backspace in a terminal remove a whole character, and not only its last byte.
func useUTF8(terminal *os.File) error {
	modes, err := unix.IoctlGetTermios(int(terminal.Fd()), unix.TCGETS)
	if err != nil {
		return err
	}
	modes.Iflag |= unix.IUTF8
	return unix.IoctlSetTermios(int(terminal.Fd()), unix.TCSETS, modes)
}
