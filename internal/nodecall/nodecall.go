// Package nodecall has the paths and messages of the routes that sidecars serve for operators. Clients cannot use these routes. The
// commands and the sidecar both import this package, so a command needs none of a node's code.
//
// Packages stateroutes and programroutes of nodesvc describe and serve the routes. Package slotclient sends the requests. The
// packages below have the calls for jobs and for releases.
package nodecall

import "github.com/stead-io/stead/api"

// Paths at which operators copy databases and directories in and out, and get the files that a node has set aside.
const (
	DatabasesPath     = api.ReservedPrefix + "databases"
	DatabasePath      = api.ReservedPrefix + "database"
	DatabaseCheckPath = DatabasePath + "/check"
	KeysPath          = api.ReservedPrefix + "keys"
	KeyFilesPath      = KeyPath + "/files"
	KeptPath          = api.ReservedPrefix + "kept"
	KeptFilePath      = KeptPath + "/file"
)

// Paths at which operators act on the program of a key.
const (
	KeyPath         = api.ReservedPrefix + "key"
	KeyDeletedPath  = KeyPath + "/deleted"
	KeyRestartPath  = KeyPath + "/restart"
	KeyExecPath     = KeyPath + "/exec"
	KeyShellPath    = KeyPath + "/shell"
	KeySettingsPath = KeyPath + "/settings"
)

// HeaderDigest has the digest of a database (see dbformat.Digest), or of the archive of a directory.
const HeaderDigest = "Stead-Digest"

// The files at KeyDeletedPath are in the replicated store, and not in set-aside/.
const (
	// DeletedPrefix begins their names.
	DeletedPrefix = "deleted-"
	// KeptDeleted is the version of those whose paths are free.
	KeptDeleted api.KeptVersion = "deleted"
	// KeptReplaced is the version of those whose paths are taken. A directory that returns replaces all that is in the present one.
	KeptReplaced api.KeptVersion = "replaced"
)

// DatabaseList is the response to GET DatabasesPath.
type DatabaseList struct {
	Databases []DatabaseInfo `json:"databases"`
}

// DatabaseInfo describes a database.
type DatabaseInfo struct {
	KeyHex string `json:"key_hex"`
	File   string `json:"file,omitempty"` // what stands for the * in the pattern
	Bytes  int64  `json:"bytes"`
}
