//go:build chaos

package chaos

import (
	"os"
	"sync"
	"time"

	"github.com/stead-io/stead/tests/internal/hosts"
)

// relay carries all packets between two processes. Each takes hostDelay; traffic decides which get through. It works on
// every kernel with TUN devices, also on those without netem.
type relay struct {
	device  *os.File
	packets chan delayed

	mu      sync.Mutex
	traffic traffic
}

// hostDelay is how long a packet takes from one host to another.
const hostDelay = 2 * time.Millisecond

const (
	relayDevice = "between"
	relayBuffer = 1 << 16 // packets in flight; more are lost
	packetMax   = 1 << 16 // bytes
)

// delayed is a packet that is delivered at a time.
type delayed struct {
	at     time.Time
	packet []byte
}

// openRelay makes the device, and carries packets until the process ends.
func openRelay() (*relay, error) {
	device, err := hosts.OpenDevice(relayDevice)
	if err != nil {
		return nil, err
	}
	r := &relay{device: device, packets: make(chan delayed, relayBuffer), traffic: newTraffic()}
	go r.receive()
	go r.deliver()
	return r, nil
}

func (r *relay) receive() {
	hosts.Prioritize()
	buffer := make([]byte, packetMax)
	for {
		n, err := r.device.Read(buffer)
		if err != nil {
			return
		}
		packet := append([]byte(nil), buffer[:n]...)
		r.mu.Lock()
		if r.traffic.passes(packet) {
			r.send(packet)
		}
		r.mu.Unlock()
	}
}

func (r *relay) send(packet []byte) {
	select {
	case r.packets <- delayed{time.Now().Add(hostDelay), packet}:
	default:
	}
}

func (r *relay) deliver() {
	hosts.Prioritize()
	for next := range r.packets {
		time.Sleep(time.Until(next.at))
		_, _ = r.device.Write(next.packet) // the network may lose packets
	}
}

// change changes which packets get through, and sends those that were kept until now.
func (r *relay) change(f func(*traffic) (released [][]byte)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, packet := range f(&r.traffic) {
		r.send(packet)
	}
}
