package nodeslots

import (
	"math"
	"net/http"
	"sync/atomic"

	"github.com/stead-io/stead/api"
)

// Cost of a parked request, in bytes.
const (
	ParkedCostMin = 4 << 10  // a request and its goroutine
	ParkedBodyMax = 64 << 10 // of its body, which is as much as socket buffers hold
)

// parking counts the requests that wait for a slot, and their memory.
type parking struct {
	Requests, Bytes atomic.Int64
	requestsMax     int64
	bytesMax        int64
}

// NewParking limits the memory of waiting requests on a node with a Service, and otherwise their number.
func NewParking(hasService bool, parkedMax int) *parking {
	if hasService {
		return &parking{requestsMax: math.MaxInt64, bytesMax: ParkedBytesMax}
	}
	return &parking{requestsMax: int64(parkedMax), bytesMax: math.MaxInt64}
}

// Enter admits a request unless the limits are reached. leave must be called when its wait is over.
func (p *parking) Enter(cost int64) (leave func(), ok bool) {
	leave = func() {
		p.Requests.Add(-1)
		p.Bytes.Add(-cost)
	}
	requests, bytes := p.Requests.Add(1), p.Bytes.Add(cost)
	if requests > p.requestsMax || bytes > p.bytesMax {
		leave()
		return nil, false
	}
	return leave, true
}

// ParkedCost returns the number of bytes that a request counts as.
func ParkedCost(r *http.Request) int64 {
	body := r.ContentLength
	if body < 0 || body > ParkedBodyMax {
		body = ParkedBodyMax
	}
	return ParkedCostMin + body
}

// TooManyParked is the response to a request that finds no room to wait.
func TooManyParked() *api.Problem {
	return api.NewProblem(api.CodeSlotMoving, "the slot is being handed over, and too many requests are waiting already")
}

// ParkedBytesMax limits the memory, in bytes, of requests that wait for a slot of a node with a Service. Each counts
// as 4 KiB plus the part of its body that may have arrived, at most 64 KiB.
const ParkedBytesMax = 64 << 20
