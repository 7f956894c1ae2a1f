// Package client has two clients of a Stead cluster. A [Client] uses the control API:
//
//	c, err := client.New(client.Config{Members: []string{"127.0.0.1:7400", "127.0.0.1:7410"}})
//	if err != nil {
//		return err
//	}
//	defer c.Close()
//	nodes, err := c.Nodes(ctx)
//
// A [Transport] sends a program's HTTP requests straight to the nodes, without a proxy. The rest of this comment is about Client. It
// finds a member that responds, retries failed calls, and can follow changes of the ring, the slots and the history.
//
// An error that the control plane returns is an [api.Problem]; [api.CodeOf] returns its code. If no member responds, the
// error is [ErrUnreachable].
//
// # Retries
//
// A call goes to the member that responded last. If that member cannot be reached, knows no leader, or does not respond
// like a control plane, the client tries the next one. When all have failed it waits, longer each time, and tries them
// again, until the context ends or 10 seconds have passed.
//
// Writes are retried, too, even if the first attempt may have been applied. A repetition has no further effect: changes
// by operators carry an Idempotency-Key, registrations the nonce of their process. The exception is TransferLeader
// without a target, which may transfer the leadership twice.
package client
