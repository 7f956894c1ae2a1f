package sidecar

import "github.com/stead-io/stead/internal/nodecall"

const (
	HeaderDigest   = nodecall.HeaderDigest
	KeyDeletedPath = nodecall.KeyDeletedPath
	KeyExecPath    = nodecall.KeyExecPath
	KeyFilesPath   = nodecall.KeyFilesPath
	KeyPath        = nodecall.KeyPath
	KeyRestartPath = nodecall.KeyRestartPath
	KeyShellPath   = nodecall.KeyShellPath
)
