// Command counter is the smallest complete service on the Stead SDK: it keeps a sum for each room.
//
//	POST /rooms/{room}/add   adds the whole number in the body; responds with the room's sum
//	GET  /rooms/{room}       responds with the room's sum
//
// The room is the sharding key. To try it, in the repository's root directory:
//
//	go build -o bin/counter ./examples/counter
//	bin/stead dev --sdk --keys 'path:/rooms/{key}/' -- bin/counter
//	curl --data 5 http://127.0.0.11:8080/rooms/blue/add
package main

import (
	"github.com/stead-io/stead/cmd/stead/nodemain"
	"github.com/stead-io/stead/nodesvc"
)

func main() { nodemain.Run(openRooms, routes) }

// openRooms returns the service. It is empty: the node restores the sums from its data directory, or from other nodes.
func openRooms(*nodesvc.Config) (*rooms, error) { return newRooms(), nil }
