// Command sqlite is a service on the Stead SDK that stores its state itself: notes, in one SQLite file per node. See README.md.
package main

import (
	"errors"
	"path/filepath"

	"github.com/stead-io/stead/cmd/stead/nodemain"
	"github.com/stead-io/stead/nodesvc"
)

func main() { nodemain.Run(openNotes, routes) }

// openNotes opens the store in the node's data directory. Run closes it after the node.
func openNotes(config *nodesvc.Config) (*store, error) {
	if config.DataDir == "" {
		return nil, errors.New("the notes need --data-dir and --store disk")
	}
	return openStore(filepath.Join(config.DataDir, "notes"))
}
