package kv

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"

	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/node"
)

// StoreKind says where values are kept.
type StoreKind string

const (
	// StoreDisk keeps values in Node.DataDir.
	StoreDisk StoreKind = "disk"
	// StoreMemory keeps values in the process.
	StoreMemory StoreKind = "memory"
)

// ListenDefault is the default of Config.Listen.
const ListenDefault = "127.0.0.1:7500"

// storeDir is the store's subdirectory of the data directory.
const storeDir = "kv"

// Config configures a Server. NewConfig returns one with defaults.
type Config struct {
	// Node configures the node. If Advertise is empty, the node advertises the address on which it listens. The server replaces
	// Service and Healthy, and ignores DataDir if the store is in memory.
	Node nodesvc.Config
	// Listen is the host:port to serve on. With port 0 the system chooses a free port.
	Listen string
	// Store says whether values are on disk, which is the default, or in memory, where they are lost with the process.
	Store StoreKind
	// Logger receives what the node and its store log: above level debug, nothing for single requests. Nil: nothing is logged.
	Logger *slog.Logger
}

// NewConfig returns a Config with every default filled in.
func NewConfig() Config {
	return Config{Node: nodesvc.NewConfig(), Listen: ListenDefault, Store: StoreDisk}
}

// Validate returns an error for the first invalid field. Node.Advertise may be empty if proxies can reach
// the address Listen.
func (c Config) Validate() error {
	config := c.node()
	config.Service = &store{}
	if err := config.ValidateAt(c.Listen); err != nil {
		return err
	}
	switch c.Store {
	case StoreMemory:
	case StoreDisk:
		if c.Node.DataDir == "" {
			return errors.New("a store on disk needs a data directory")
		}
	default:
		return fmt.Errorf("store %q is neither disk nor memory", c.Store)
	}
	return nil
}

func (c Config) dir() string { return filepath.Join(c.Node.DataDir, storeDir) }

func (c Config) node() node.Config { return node.Config{Settings: node.Settings(c.Node)} }
