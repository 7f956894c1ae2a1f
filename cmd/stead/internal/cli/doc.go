// Package cli has the command line that all commands share: the help, variables as flags, common flags such as those for TLS, times and
// buckets, keys as arguments, and the question before a change. It sends no request to a cluster; package connection does.
package cli
