// Command counter is the smallest complete service on the Stead SDK: it keeps a sum for each room.
//
//	POST /rooms/{room}/add   adds the whole number in the body; responds with the room's sum
//	GET  /rooms/{room}       responds with the room's sum
//
// The room is the sharding key. To try it:
//
//	stead control --name c1 --data-dir c1 --keys 'path:/rooms/{key}/' &
//	stead proxy --id p1 --listen 127.0.0.1:8080 &
//	go run ./examples/counter --id n1 --listen 127.0.0.1:7500 &
//	go run ./examples/counter --id n2 --listen 127.0.0.1:7501 &
//	curl --data 5 http://127.0.0.1:8080/rooms/blue/add
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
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
	store := flag.String("store", "memory", "where the sums are kept: memory (the other replicas are the only copies) or disk")
	dataDir := flag.String("data-dir", "", "directory for --store=disk")
	flag.StringVar(&config.Archive.KeyFile, "archive-key-file", "", "file with the key that encrypts the archive")
	flag.StringVar(&config.Archive.CredentialsFile, "archive-credentials-file", "", "file with the credentials for the archive's bucket")
	flag.Parse()

	config.ID, config.Control = api.NodeID(*id), strings.Split(*control, ",")
	config.Logger = slog.Default()
	if *store == "disk" {
		config.DataDir = *dataDir
	}
	if err := serve(config, *listen); err != nil {
		fmt.Fprintln(os.Stderr, "counter:", err)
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
	rooms := newRooms()
	config.Advertise, config.Service = listener.Addr().String(), rooms
	node, err := nodesvc.Open(config)
	if err != nil {
		return err
	}
	server := nodesvc.NewServer(node.Guard(routes(node, rooms)), config.Logger)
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
