package api

// Headers between proxies, nodes and their clients. A proxy removes all Stead-* headers that it receives, in both
// directions, before it adds its own. Requests for alarms can also have [HeaderVisitor].
const (
	// HeaderKey is the sharding key of a forwarded request, as [EncodeKey] returns it.
	HeaderKey = "Stead-Key"
	// HeaderSlot is the slot of the key, in decimal.
	HeaderSlot = "Stead-Slot"
	// HeaderEpoch is the slot's epoch: in a request, the one that the proxy knows; in a response, the one that the node
	// knows.
	HeaderEpoch = "Stead-Epoch"
	// HeaderCacheEpoch is a number in each request to a cache. It is the same for all keys of a node, and changes when a purge has passed the
	// node by, or its address changes. A cache that stores it with each response never serves what was purged meanwhile.
	HeaderCacheEpoch = "Stead-Cache-Epoch"
	// HeaderOwner is the id of the node that holds the slot, in a 421 response.
	HeaderOwner = "Stead-Owner"
	// HeaderRead with the value [ReadLocal] allows a node to answer a read without confirmation by the slot's other
	// replicas. The response may be stale.
	HeaderRead = "Stead-Read"
	// HeaderSeq is the number of the last log record in an exported slot.
	HeaderSeq = "Stead-Seq"
	// HeaderShow with the value "node" requests that the proxy adds HeaderNode, HeaderSlot and HeaderEpoch to its
	// response.
	HeaderShow = "Stead-Show"
	// HeaderNode is the id of the node that served the request; see HeaderShow. In a request to a node, it is the node that
	// the request is for, and [HeaderCluster] is its cluster: the node's address may lead to another node by now, which then
	// refuses the request.
	HeaderNode = "Stead-Node"
	// HeaderClock is the time of the node's own clock, in a response: milliseconds since an arbitrary moment, in decimal.
	HeaderClock = "Stead-Clock"
	// HeaderExpires is when the proxy stops waiting for a response, in a request, by the clock of [HeaderClock]. A node
	// refuses the request after that.
	HeaderExpires = "Stead-Expires"
	// HeaderDirect in a proxy's request allows the node to redirect the client to its public address. The value is the base URL
	// that the client has used, such as https://shop.example.com. In a client's request, [DirectYes] says that the client
	// follows redirects, and sends a body only when it is asked for or to where it is redirected; [DirectNo] forbids them. In
	// the response of a service, the two overrule [Settings].Direct.
	HeaderDirect = "Stead-Direct"
	// HeaderStarting in a node's 421 says that the key's program is starting. The proxy sends the request again at once, and lets its
	// deadline begin again, for at most as many milliseconds as the value says.
	HeaderStarting = "Stead-Starting"
	// HeaderSuspended in a node's response tells the proxy that the key is suspended or exceeds a limit: the status is no error of the node.
	HeaderSuspended = "Stead-Suspended"
	// HeaderRefusal in a node's response says that Stead has refused the request, not the service. Its value is a [Refusal], of which
	// the proxy may make a page.
	HeaderRefusal = "Stead-Refusal"
	// HeaderMux is the version in a proxy's request to use the stead-mux protocol on a connection.
	HeaderMux = "Stead-Mux"
)

// Headers of the control API.
const (
	// HeaderCluster, HeaderIndex and HeaderLeader are in every response: the cluster's id, the index of the last log
	// entry that the member has applied, and the leader's id. In a request, HeaderCluster names the cluster that it is for:
	// a member or node of another one refuses it.
	HeaderCluster = "Stead-Cluster"
	HeaderIndex   = "Stead-Index"
	HeaderLeader  = "Stead-Leader"
	// HeaderService is in every response. It names the service that has responded, or is empty if the cluster has only one.
	HeaderService = "Stead-Service"
	// HeaderMembers lists the members as host:port, separated by commas. A beat or a request for the ring has the list that the client
	// knows, or "none", and then gets the present one in its response. A poll ends as soon as the two differ.
	HeaderMembers = "Stead-Members"
	// HeaderGeneration and HeaderVersion are the generation and ring version of a snapshot of the control plane.
	HeaderGeneration = "Stead-Generation"
	HeaderVersion    = "Stead-Version"
	// HeaderForwarded marks a request that a member has forwarded to the leader, and the response: it is that member's id. Such
	// a request is not forwarded again. A client may send its next one to another member, to save that way.
	HeaderForwarded = "Stead-Forwarded"
	// HeaderIdempotencyKey makes it safe to repeat a write: with the same key it is applied once. A key has 1 to 255
	// visible ASCII characters.
	HeaderIdempotencyKey = "Idempotency-Key"
	// HeaderReplayed is "true" in the response to a write that an earlier request with the same key has applied.
	HeaderReplayed = "Idempotency-Replayed"
	// HeaderCaller is the role and name of the original caller in a forwarded request. It is valid only if the sender
	// has a member's certificate.
	HeaderCaller = "Stead-Caller"
	// HeaderActor says who makes a change, in free text. The history shows it.
	HeaderActor = "Stead-Actor"
)

// ReadLocal is the value of [HeaderRead].
const ReadLocal = "local"

// Values of [HeaderDirect] from clients and services. They choose whether a large body goes directly between client and node.
//
// A body goes directly if its Content-Length is at least [Settings].Direct, and if it is one of these:
//
//   - A download: the response to a GET, with status 200 or 206, unless it is an HTML page. The service can override this choice with the
//     header in its response.
//   - An upload: a PUT, POST or PATCH that has Expect: 100-continue, or that a page's script sends over HTTP/2. In Go, also set the
//     request's GetBody for a file. curl needs --http1.1.
//
// Go, Python's requests, fetch and browsers are redirected by default. curl, httpx, Java's HttpClient, some others and clients without a
// User-Agent must send DirectYes. These always go through the proxy: a page's scripts, stylesheets, workers, frames, forms, video and
// audio; requests of pages of another origin; HTTPS clients, if the node has no HTTPS; logins with NTLM or Negotiate; and requests whose
// target and headers exceed about 5 KiB.
//
// The link has an encrypted token, from which the service gets the path, query and headers of the request to the proxy. At the node, the
// client can change only Range, If-* and Accept-Encoding. An upload cannot be longer than announced, and loses its trailers. A cookie
// that the service sets reaches the client with a download, but not with an upload. CORS headers let a page read the response as if it
// came from the proxy. The proxy's --body-max applies, but its timeouts do not: the node ends a transfer that stalls for a minute.
//
// A link is valid for one method, path, query and key, at one node, for a minute. Every other request at the node's public address gets
// 403. If the node stops just after the redirect, the client must send its request to the proxy again.
//
// The node redirects the client back to the proxy if the service responds with a redirect, if the slot has moved, or for up to 11 hours
// after the link has expired. A browser then drops the credentials from a script's request, so the node adds the token stead-return to
// the query, from which the proxy restores them. This token is valid for one method, path, query and client address, for two minutes. The
// return has three consequences:
//
//   - The browser ignores Set-Cookie in the response, unless the script has asked for credentials: 'include'.
//   - A gateway in front of the proxy must pass the returning request without credentials, and OPTIONS requests too. If it cannot, send
//     such uploads with DirectNo.
//   - If the slot has moved, a client other than a browser that has sent Authorization or Cookie gets 503 slot_moving, and no redirect.
const (
	DirectYes = "yes"
	DirectNo  = "no"
)

// Media types. docs/reference/ring.md describes the formats of the ring.
const (
	// TypeRing is the full ring, with the settings, in binary form.
	TypeRing = "application/vnd.stead.ring"
	// TypeRingDelta is the difference between two versions of the ring: a [RingDelta].
	TypeRingDelta = "application/vnd.stead.ring-delta+json"
	// TypeSlots is a [SlotFeed] in binary form.
	TypeSlots = "application/vnd.stead.slots"
	// TypeJSON is JSON. In this form the full ring is a [RingJSON].
	TypeJSON = "application/json"
	// TypeSnapshot is a snapshot of the control plane's state.
	TypeSnapshot = "application/vnd.stead.snapshot"
	// TypeVersion is the parameter that follows the media type in responses. No other version exists.
	TypeVersion = "; v=1"
)
