// Package dataplane is the proxy:
//
//	config := dataplane.NewConfig()
//	config.Listen, config.Control = "127.0.0.1:8080", []string{"127.0.0.1:7400"}
//	proxy, err := dataplane.Open(config)
//	if err != nil {
//		return err
//	}
//	defer proxy.Close(ctx)
//	<-proxy.Done()
//	return proxy.Err()
//
// A proxy finds the service and the sharding key of each request, and forwards the request to the node that holds the key's slot. Each
// service has its own ring, hosts, connections, circuit breakers and metrics. A request whose service the proxy cannot know gets 503.
//
// The package follows the control plane, and composes its subpackages. These import each other in one direction:
//
//   - forward is the way of a request, from the choice of its service to its response.
//   - nodehealth and cachewatch find out which nodes fail.
//   - nodeconns has the connections to nodes, nodestats counts their requests, and placement says whether a slot has moved.
//   - ports opens the listeners, and inbound reads the requests of clients.
//
// After connecting to a node has failed for 3 s, a circuit breaker fails the node's requests at once, and tries one at a time.
//
// # What a proxy must get right
//
// For each well-known mistake of proxies, tests send raw bytes over sockets and check both sides. They are in this package, unless another
// one is named.
//
//   - A truncated body looks complete (TestTruncatedUpload, TestResponses, TestTruncatedForHTTP10).
//   - Bytes after a response become the next response (TestResponses, FuzzNode; in h1 TestDataOnIdleConnection, TestDataBufferedByTLS).
//   - An unrequested or wrong 101; upgrades with a body; reusing a connection after an upgrade (TestBrokenResponses, TestWrongUpgrade,
//     TestNoTunnel, TestTunnel, TestTunnelRefused).
//   - CONNECT, and the bytes after it (TestUnforwarded).
//   - A response that comes before the body is sent (TestEarlyResponse, TestDuplex).
//   - A request that takes effect twice (TestMisdirected, TestMisdirectedBeforeBody; in h1 TestRetry, TestNoRetryOnNewConnection,
//     TestNoRetryAfterTimeout).
//   - A client inherits another's login with NTLM or Negotiate (TestLoginStaysWithItsClient, TestLoginOverHTTP2,
//     TestLoginBehindAnotherProxy; in tests/mux TestSidecarKeepsLoginWithItsConnection).
//   - Rewritten paths and headers (TestForwardedBytes, TestNormalization).
//   - A target that names another host; a key that occurs twice, in two spellings, or in Connection (TestSmuggling, TestKeys, TestKeyRules,
//     TestJSONKeyRefused).
//   - A request that two parsers read differently (TestSmuggling, TestNormalization, FuzzPipeline; more fuzzing in wire and inbound).
//   - A response that two parsers read differently (TestBrokenResponses, TestResponses, FuzzNode).
//   - Forwarded hop-by-hop headers (TestForwardedBytes, TestNormalization, TestTrailersBothWays, TestInterimResponses).
//   - Chunks for an HTTP/1.0 client (TestResponses).
//   - Expect, and interim responses without end (TestExpect, TestInterimResponses, TestEndlessInterimResponses).
//   - Missing limits; small heads that are expensive to parse (TestLimits, TestConnectionsLimit, TestConnectionsPerAddress,
//     TestSmallChunks; in wire BenchmarkManyFields).
//   - Timeouts that end live streams, or keep dead ones (TestStreaming, TestStalledResponse, TestSlowBody, TestSilentClients,
//     TestManySlowClients, TestTunnelsIdle).
//   - Requests lost when a proxy is reloaded or replaced (in tests/e2e TestReloadUnderLoad, TestBinaryHandOver, TestProxyStopsUnderLoad;
//     TestGracefulRestart, TestGracefulRestartAdmin).
//   - A failed node affects requests to others (in tests/e2e TestNodeKilledUnderLoad).
//   - WebSockets closed without need, or without a close frame (in tests/e2e TestManyWebSockets, TestRoomsMove).
//   - A TCP connection that loses its half-close, or whose reset looks like a regular end; a TLS hello in pieces, or with two names
//     (TestTCPEnds, TestTCPOddHellos; in tlshello FuzzRead).
//   - Memory for idle clients (in tests/e2e TestIdleConnections).
//   - Delayed bytes (TestStreaming, TestFirstByte).
//   - Nodes that work for clients that have disconnected (TestClientDisconnects, TestClientStaysConnected,
//     TestClientDisconnectsDuringRetry).
//   - Requests and tunnels lost when a proxy stops (TestDrain, TestForcedDrain, TestDrainAcceptsWaiting, TestTunnelsDrain).
//   - Idle connections kept too long, or used in turns (in h1 TestPool).
//   - Buffers reused too early (TestConcurrent, with the race detector; TestRefusedAfterHEAD).
//   - Lost trailers, unread bodies (TestTrailersBothWays, TestTrailersOfNetHTTP, TestUnreadBody, TestDataAfterLastRequest; in tests/mux
//     TestRequestTrailers, TestResponseTrailers).
//   - Whole bodies in memory (TestConstantMemory, make bench-stream; in tests/mux TestStalledStreams).
//   - Long bodies that the kernel copies: truncated, mixed up or without end (TestSplice, TestSpliceTruncated, TestSpliceClientGone,
//     TestSpliceExtraData).
//   - Other behaviour over stead-mux than over HTTP/1.1 (TestSameRequests, TestSameResponses, TestMuxDifferences, TestEventsAtOnce,
//     TestSlowReader, TestInterimResponsesWithoutEnd).
//   - Floods of frames, rapid resets, HPACK bombs, and clients that open no window or never read (in h2 TestFloods, TestResets,
//     TestLargeHeads, TestWindowNeverOpens, TestClientNeverReads, FuzzFrames; TestHTTP2RapidReset).
//   - An unread stream blocks its connection; windows without a budget (in h2 TestStalledUploads, TestWindowFollowsDelivery).
//   - HTTP/2 that is smuggled through a proxy in front, or counts as TLS without it (TestPrefaceRefused, TestHTTP2WithoutTLS).
//   - A gRPC call that ends without a status, or within a message (TestCallRefused, TestCallBreaks, TestCallMoves, TestCallsOfStoppingProxy).
package dataplane
