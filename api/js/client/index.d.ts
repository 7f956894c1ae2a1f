export interface ClientOptions {
  /** The members of the control plane: host:port, or base URLs. The client begins with these, and learns the present ones. */
  members: string[]
  /** The service that gets the requests; by default the cluster's first one. */
  service?: string
  /**
   * The directory for the last ring, with which a program can start while the control plane is away, and for the list of members. With
   * service they are in its subdirectory services/NAME.
   */
  dataDir?: string
  /**
   * Base URLs of proxies, such as http://10.0.0.1:8080. A request goes to one of them if its node cannot be reached from here, or if there
   * is no ring. With service, the request's URL must match one of that service's routes.
   */
  proxies?: string[]
  /**
   * The certificate of the cluster's CA: the name of a PEM file, or its content. It turns on TLS. Files can be replaced while the program
   * runs.
   */
  ca?: string | Buffer
  /** The program's own certificate, as `stead pki issue client` makes it, and its key. */
  cert?: string | Buffer
  key?: string | Buffer
}

export type ClientRequestInit = RequestInit & {
  /** The time for the whole response, in milliseconds. A write that reaches its node later has no effect. */
  timeout?: number
  /** Must be set if body is a stream, as for fetch. */
  duplex?: 'half'
}

/** Has the signature of the global fetch, but sets no Accept-Encoding. The host in the URL is only the request's Host. */
export interface ClientFetch {
  (input: string | URL | Request, init?: ClientRequestInit): Promise<Response>
  /** Stops following the ring, and closes idle connections. Requests in progress continue. */
  close(): Promise<void>
}

/**
 * Returns a fetch that sends requests to the nodes of a cluster: it finds the sharding key by the cluster's key rules, and the key's node in
 * the ring, which it follows. Its responses are those of a proxy.
 */
export function createFetch(options: ClientOptions): Promise<ClientFetch>
