// Package localdirs has what capturing, placing and auditing share about the directories on one node: the settings, their paths, and the
// copies that are kept for the operator. It also has deleted files return (undelete.go). It reads and writes no file in a key's directory.
package localdirs
