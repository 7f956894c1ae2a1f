//go:build !linux

package backlog

func roomAt(string) int { return lengthMax }
