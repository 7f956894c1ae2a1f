package fsm

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
)

// The snapshot of a cluster with one service is that of its State. With several, it is the line "stead-services/1 <their number>", and for
// each of them a line with a number of bytes, followed by that service's snapshot. So the limits of a snapshot hold for each service.
const servicesMagic = "stead-services/1 "

// Encode writes a snapshot of all services to w. It has only one of them in memory at a time.
func (c *Cluster) Encode(w io.Writer) error {
	if len(c.services) == 1 {
		return c.First().Encode(w)
	}
	if _, err := fmt.Fprintf(w, "%s%d\n", servicesMagic, len(c.services)); err != nil {
		return err
	}
	var encoded bytes.Buffer
	for _, service := range c.services {
		encoded.Reset()
		if err := service.Encode(&encoded); err != nil {
			return err
		}
		if _, err := fmt.Fprintf(w, "%d\n", encoded.Len()); err != nil {
			return err
		}
		if _, err := encoded.WriteTo(w); err != nil {
			return err
		}
	}
	return nil
}

// Alone returns the state without what the first service keeps for the others, as a backup or an archive has it.
func (s *State) Alone() *State {
	alone := *s
	alone.removedServices = nil
	alone.tenants.Domains.OmitRouteHosts()
	return &alone
}

// HasSeveral reports whether the snapshot that a reader is about to read has several services.
func HasSeveral(r *bufio.Reader) bool {
	start, _ := r.Peek(len(servicesMagic)) // the next read gets the error again
	return string(start) == servicesMagic
}

// DecodeCluster reads what Encode has written, with the checks and errors of DecodeState. The snapshot of an added service alone gives a
// Cluster whose only state is that one.
func DecodeCluster(r io.Reader) (*Cluster, error) {
	reader := bufio.NewReader(r)
	if !HasSeveral(reader) {
		only, err := DecodeState(reader)
		if err != nil {
			return nil, err
		}
		return NewCluster(only), nil
	}
	var count int
	if _, err := fmt.Fscanf(reader, servicesMagic+"%d\n", &count); err != nil || count < 2 || count > api.ServicesMax {
		return nil, fmt.Errorf("%w: it has no valid number of services", ErrSnapshot)
	}
	services := make([]*State, count)
	for i := range services {
		var size int64
		if _, err := fmt.Fscanf(reader, "%d\n", &size); err != nil {
			return nil, fmt.Errorf("%w: it is cut short or altered before service %d of %d", ErrSnapshot, i+1, count)
		}
		var err error
		if services[i], err = DecodeState(io.LimitReader(reader, size)); err != nil {
			return nil, fmt.Errorf("service %d of %d: %w", i+1, count, err)
		}
	}
	if _, err := reader.Peek(1); err != io.EOF {
		return nil, fmt.Errorf("%w: it does not end after its last service", ErrSnapshot)
	}
	cluster := NewCluster(services[0], services[1:]...)
	return cluster, cluster.check()
}

// check refuses a cluster whose services cannot be told apart.
func (c *Cluster) check() error {
	names, founded := make(map[string]bool), make(map[uint64]bool)
	for i, service := range c.services {
		isAdded := i > 0
		if names[service.Settings.Service] || founded[service.Founded] || service.Settings.Added != isAdded || (service.Founded != 0) != isAdded {
			return fmt.Errorf("%w: service %s is there twice, or in the wrong place", ErrSnapshot, service.Settings.Service)
		}
		names[service.Settings.Service], founded[service.Founded] = true, true
	}
	if !slices.IsSortedFunc(c.Added(), byName) {
		return fmt.Errorf("%w: its services are out of order", ErrSnapshot)
	}
	return nil
}

func byName(a, b *State) int { return strings.Compare(a.Settings.Service, b.Settings.Service) }
