// Package poller serves TCP connections below net.Conn, so that one system call reads or writes for many of them. A call costs little by
// itself. But each write wakes a peer, and the kernel often switches to that peer when the call returns.
//
// A loop asks epoll which sockets have data, and reads for all goroutines that wait for one of them. A goroutine that writes first lets
// the others run, and then writes for all that have joined it. Both go through io_uring. Where that is off or forbidden, a batch is a
// row of single calls. Nothing waits for a batch to fill, and writers stop yielding while no other joins them. On other systems than Linux on
// amd64 and arm64, connections stay with Go's poller.
//
// The package has no buffers: the kernel reads into the caller's, and writes from the caller's, while the caller waits. No operation
// remains in the kernel after its system call. So back pressure is that of TCP, and these invariants hold:
//
//   - The count that Write returns is what the kernel has accepted. Nothing of the rest is ever sent.
//   - Data is read only when a caller asks for it, so splice and the socket's options work as with any connection.
//   - Once Close has returned, nothing uses the descriptor, which another connection may get at once.
package poller
