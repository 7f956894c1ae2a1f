// Command sqlite is a service on the Stead SDK that stores its state itself: notes, in one SQLite file per node. See README.md.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
)

// stopTimeout bounds how long the process may take to hand its slots over and exit.
const stopTimeout = 30 * time.Second

func main() {
	config := nodesvc.NewConfig()
	id := flag.String("id", "", "permanent name of the node")
	listen := flag.String("listen", "127.0.0.1:7500", "address for requests")
	control := flag.String("control", "127.0.0.1:7400", "control-plane members, separated by commas")
	flag.StringVar(&config.DataDir, "data-dir", "", "directory for the node's data")
	flag.StringVar(&config.Archive.KeyFile, "archive-key-file", "", "file with the key that encrypts the archive")
	flag.StringVar(&config.Archive.CredentialsFile, "archive-credentials-file", "", "file with the credentials for the archive's bucket")
	flag.Parse()
	config.ID, config.Control = api.NodeID(*id), strings.Split(*control, ",")
	config.Logger = slog.Default()
	if err := serve(config, *listen); err != nil {
		fmt.Fprintln(os.Stderr, "sqlite:", err)
		os.Exit(1)
	}
}

// serve runs the node until it fails or the process gets a signal to stop.
func serve(config nodesvc.Config, listen string) error {
	listener, err := config.Security.Listen(listen)
	if err != nil {
		return err
	}
	defer listener.Close()
	store, err := openStore(filepath.Join(config.DataDir, "notes"))
	if err != nil {
		return err
	}
	defer store.Close()
	config.Advertise, config.Service = listener.Addr().String(), store
	node, err := nodesvc.Open(config)
	if err != nil {
		return err
	}
	server := nodesvc.NewServer(node.Guard(routes(node, store)), config.Logger)
	go func() { _ = server.Serve(listener) }() // returns after Shutdown

	signals, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	select {
	case <-signals.Done():
	case <-node.Done():
	}
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	err = node.Leave(ctx) // hands the slots over while the server keeps answering requests
	return errors.Join(err, server.Shutdown(ctx), node.Close(ctx))
}
