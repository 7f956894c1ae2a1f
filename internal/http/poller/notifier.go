package poller

// Notifier is implemented by the connections that a Poller serves.
type Notifier interface {
	// WhenReadable calls resume once, as soon as a read is worth trying: data or the end has arrived, the read deadline has passed, or the
	// connection is closed. So an idle connection needs no goroutine. resume must neither block nor use the connection, and no read may be
	// in progress.
	WhenReadable(resume func())
}
