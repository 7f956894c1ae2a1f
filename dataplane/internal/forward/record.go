package forward

import (
	"time"

	"github.com/stead-io/stead/dataplane/internal/accesslog"
	"github.com/stead-io/stead/internal/http/wire"
	"github.com/stead-io/stead/internal/shardkey"
)

// record reports a request that has ended to metrics, traffic report, traces and access log.
func (x *exchange) record() {
	duration := time.Since(x.client.started)
	x.handler.metrics.seconds.Observe(duration.Seconds())
	if x.delivery.nodeStats != nil && x.response.problem == "" {
		x.delivery.nodeStats.Observe(duration)
	}
	x.route.countTraffic(x.delivery.nodeStats, x.response.outcome())
	if x.trace.own.Sampled() {
		x.exportSpans(duration)
	}
	x.handler.writeLog(x.response.status, func(to *accesslog.Log) bool { return x.log(to, duration) })
}

// log writes a line to the access log. It returns false if the log is closed. A new field needs a place in accesslog.Entry and in
// both of its formats.
func (x *exchange) log(to *accesslog.Log, duration time.Duration) bool {
	entry := accesslog.Entry{
		Time: x.client.started, Duration: duration, Client: x.client.forwarding.peer.Addr,
		Status: x.response.status, Problem: x.response.problem, Cut: x.response.cutShort, Fault: x.response.fault,
		In: x.client.conn.Received(), Out: x.response.sent, BodyOut: max(0, x.response.sent-int64(x.response.headLength)),
		Service: x.client.to.service(),
		Node:    string(x.route.node.ID), HasKey: x.route.headers.Key != nil, Slot: uint16(x.route.headers.Slot), RequestID: x.client.forwarding.id,
		Retries: x.delivery.retries + x.delivery.request.Retries, Misdirected: x.delivery.misdirected,
	}
	out := x.response.out[:0] // the response has been sent: its buffer is free
	if x.client.hasHead() {
		entry.Client = x.client.clientAddr()
		entry.Method, entry.Minor, entry.HTTP2 = x.client.head.Method, x.client.head.Minor, x.client.conn.HTTP2()
		entry.Referer, entry.UserAgent = otherField(&x.client.head.Head, "Referer"), otherField(&x.client.head.Head, "User-Agent")
		out = x.route.appendTarget(out, to.Keys())
		entry.Target = out
	}
	begin := len(out)
	out = to.Append(out, &entry)
	added := to.Add(out[begin:])
	x.response.out = out[:0]
	return added
}

// appendTarget appends the request's target, with the key masked unless keys is true. Without the right ring it appends "-",
// because the key rules are not known.
func (r *route) appendTarget(dst []byte, keys bool) []byte {
	ring := r.ring
	if ring == nil {
		ring = r.handler.Routes.Ring()
	}
	switch {
	case keys:
		return append(dst, r.client.head.Target...)
	case ring == nil || r.client.to.mayHaveOtherKey():
		return append(dst, '-')
	default:
		return shardkey.AppendMasked(dst, r.client.head.Target, ring.Masks)
	}
}

// otherField returns the value of a header field that has no wire.FieldKind of its own, or nil.
func otherField(head *wire.Head, name string) []byte {
	for i := range head.Fields {
		if field := &head.Fields[i]; field.Kind == wire.Other && wire.EqualFold(field.Name, name) {
			return field.Value
		}
	}
	return nil
}

// writeLog calls add with the current log, if that wants a line with this status. add returns false if the log is closed.
func (c *shared) writeLog(status int, add func(*accesslog.Log) bool) {
	log := c.AccessLog.Load()
	for log != nil && log.ShouldLog(status) && !add(log) {
		log = c.AccessLog.Load() // the log was replaced by a reload
	}
}
