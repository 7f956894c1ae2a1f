//go:build !linux

package backlog

import "errors"

func ownSocket(int, int, int) (int, error) { return 0, errors.ErrUnsupported }

func (Sockets) roomAt(string) int { return lengthMax }
