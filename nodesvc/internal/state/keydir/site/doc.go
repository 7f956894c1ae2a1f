// Package site has what capturing, placing and auditing share on a node: the settings, the paths of the keys' directories, and the copies
// that are kept for the operator. It also has deleted files return (undelete.go). It reads and writes no file in a key's directory.
package site
