//go:build modules

package healthcheck

// No build has this import. It makes go mod tidy keep a new version of the module in go.mod. Pebble's package for errors requires an old
// one, which also has packages of gRPC. With that one, a module that imports both nodesvc and controlplane fails with "ambiguous import".
import _ "google.golang.org/genproto/googleapis/type/date"
