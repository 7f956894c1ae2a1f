'use strict'
const { join } = require('node:path')
const { Connections } = require('./connections')
const { Credentials } = require('./credentials')
const { Delivery } = require('./delivery')
const { Follower } = require('./follower')
const { Members } = require('./members')
const { NodeClock } = require('./nodeclock')
const { NodeWatch } = require('./nodewatch')

/** @typedef {import('./index').ClientOptions} ClientOptions */
/** @typedef {import('./ring').Node} Node */

const servicePattern = /^[A-Za-z0-9][\w.-]{0,63}$/

/** Sends requests to the nodes of a cluster: it is the proxy as a library. */
class Router {
  /** @type {Map<string, InstanceType<typeof NodeClock>>} by the node's id */
  #clocks = new Map()
  #next = Math.floor(Math.random() * 1024)

  /** @param {ClientOptions} options */
  constructor({ members, service, dataDir, proxies = [], ca, cert, key }) {
    this.service = service ?? ''
    if (this.service !== '' && (typeof service !== 'string' || !servicePattern.test(service))) {
      throw new TypeError(`service ${service} is not 1 to 64 of A-Z a-z 0-9 . _ -, beginning with a letter or digit`)
    }
    const ownDir = dataDir && service ? join(dataDir, 'services', service) : dataDir
    if (!ca && (cert || key)) throw new TypeError('cert and key need ca, the certificate of the cluster\'s CA')
    const credentials = ca ? new Credentials({ ca, cert, key }, () => this.follower.ring?.settings) : undefined
    if (!Array.isArray(members) || !members.length) throw new TypeError('members must have the address of at least one member of the control plane')
    const addresses = members.map((member) => memberAddress(member, credentials ? 'https:' : 'http:'))
    this.control = new Connections('member', credentials)
    this.nodes = new Connections('node', credentials)
    const viaHTTP = new Connections(), viaHTTPS = new Connections('', undefined, true)
    this.proxies = proxies.map((proxy) => {
      const { protocol, hostname, port } = proxyURL(proxy)
      return protocol === 'https:' ? { address: `${hostname}:${port || 443}`, connections: viaHTTPS } : { address: `${hostname}:${port || 80}`, connections: viaHTTP }
    })
    this.connections = [this.control, this.nodes, viaHTTP, viaHTTPS]
    /** @type {InstanceType<typeof Follower>} */
    this.follower = new Follower(new Members(addresses, this.control, ownDir, this.service), ownDir)
    this.watch = new NodeWatch(this.follower, this.nodes)
  }

  /** Returns a number that distributes requests for any node, and for any proxy. */
  next() { return this.#next++ }

  /**
   * Returns what is known of a node's clock.
   * @param {Node} node
   */
  clockOf({ id }) {
    const clock = this.#clocks.get(id) ?? new NodeClock()
    this.#clocks.set(id, clock)
    return clock
  }

  /** @param {import('./delivery').OutgoingRequest} request */
  deliver(request) { return new Delivery(this, request).deliver() }

  async close() {
    await this.follower.close()
    for (const connections of this.connections) connections.close()
  }
}

/**
 * Returns host:port of a member that is given so, or as a base URL.
 * @param {string} member
 * @param {string} protocol
 */
function memberAddress(member, protocol) {
  const url = parseURL(/:\/\//.test(member) ? member : `${protocol}//${member}`)
  const port = /:(\d+)\/?$/.exec(member)?.[1] // URLs have none if it is that of the protocol
  if (url && ['http:', 'https:'].includes(url.protocol) && url.protocol !== protocol) {
    throw new TypeError(`member ${member}: connections use ${protocol.slice(0, -1)}, because ca is ${protocol === 'https:' ? 'set' : 'not set'}`)
  }
  if (!url || !port || url.protocol !== protocol || !isBase(url)) throw new TypeError(`member ${member} is neither host:port nor ${protocol}//host:port`)
  return `${url.hostname}:${port}`
}

/** @param {string} proxy */
function proxyURL(proxy) {
  const url = parseURL(proxy)
  if (!url || !['http:', 'https:'].includes(url.protocol) || !isBase(url)) throw new TypeError(`proxy ${proxy} is not a base URL such as http://10.0.0.1:8080`)
  return url
}

/** @param {string} text */
function parseURL(text) {
  try {
    return new URL(text)
  } catch {
    return undefined
  }
}

/** @param {URL} url */
const isBase = ({ username, pathname, search, hash }) => !username && pathname === '/' && !search && !hash

module.exports = { Router }
