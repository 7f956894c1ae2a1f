// Package filestat has what the file system says about the files of a key: their stamps, holes, writers and locks. It saves the stamps beside
// the key's directory. It decides nothing.
package filestat
