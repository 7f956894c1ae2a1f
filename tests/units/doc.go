// Package units tests the units of docs/systemd as they are, under a systemd of its own: processes crash, freeze, lack their
// address or lose their disk, and serve again without an operator. Each kind of sidecar works in the sandbox. A restart that a
// test has not caused fails it.
package units
