package sidecar

import (
	"github.com/stead-io/stead/nodesvc/internal/hosting/programroutes"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/stateroutes"
)

// Paths at which operators copy databases and directories in and out, and get the files that a node has set aside. Package stateroutes
// describes and serves them. Clients cannot use them.
const (
	DatabasesPath     = stateroutes.DatabasesPath
	DatabasePath      = stateroutes.DatabasePath
	DatabaseCheckPath = stateroutes.DatabaseCheckPath
	KeysPath          = stateroutes.KeysPath
	KeyFilesPath      = stateroutes.KeyFilesPath
	KeptPath          = stateroutes.KeptPath
)

// Paths at which operators act on the program of a key. Package programroutes describes and serves them. Clients cannot use them.
const (
	KeyPath         = stateroutes.KeyPath
	KeyDeletedPath  = stateroutes.KeyDeletedPath
	KeyRestartPath  = programroutes.KeyRestartPath
	KeyExecPath     = programroutes.KeyExecPath
	KeyShellPath    = programroutes.KeyShellPath
	KeySettingsPath = programroutes.KeySettingsPath
)

const (
	// HeaderDigest has the digest of a database, or of the archive of a directory.
	HeaderDigest = stateroutes.HeaderDigest
	// DeletedPrefix begins the names of the files at KeyDeletedPath.
	DeletedPrefix = dirstore.DeletedPrefix
	// KeptReplaced is the version of those among them whose paths are taken.
	KeptReplaced = programroutes.KeptReplaced
)

// DatabaseList is the response to GET DatabasesPath.
type DatabaseList = stateroutes.DatabaseList
