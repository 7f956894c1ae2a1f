package process

// Confinement says what a process may reach besides the programs, libraries and settings of the system.
type Confinement struct {
	Writable []string // directories
	Readable []string // files and directories
	Hidden   []string // files and directories that are left out of the readable ones
	Listen   int      // a TCP port; 0: none
	Connect  []int    // TCP ports, of any host
}
