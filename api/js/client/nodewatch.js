'use strict'
const { setTimeout: sleep } = require('node:timers/promises')
const { reset } = require('./sending')

/** @typedef {InstanceType<typeof import('./connections').Connections>} Connections */
/** @typedef {InstanceType<typeof import('./sending').ConnectionError>} ConnectionError */
/** @typedef {InstanceType<typeof import('./follower').Follower>} Follower */
/** @typedef {InstanceType<typeof import('./ring').Ring>} Ring */
/** @typedef {import('./ring').Node} Node */
/** @typedef {import('node:http').ClientRequest} ClientRequest */
/** @typedef {{request: ClientRequest, node: Node, slot: number | undefined}} Entry */

// milliseconds
const probeTimeout = 500
const probeInterval = 500
const silenceMax = 10_000 // how long requests wait for a node that is down and silent, if no other node has their slot: it may come back

/** Probes nodes, so that requests do not wait for one that hangs, or that cannot be reached from here. */
class NodeWatch {
  /** @type {Set<Entry>} requests that have no complete response */
  #waiting = new Set()
  /** @type {Set<string>} addresses of nodes that are down, and for which requests wait */
  #down = new Set()
  /** @type {Set<string>} addresses of nodes that could not be reached: requests go to a proxy */
  #lost = new Set()
  /** @type {WeakSet<ClientRequest>} */
  #abandoned = new WeakSet()

  /**
   * @param {Follower} follower
   * @param {Connections} connections to nodes
   */
  constructor(follower, connections) {
    this.follower = follower
    this.connections = connections
    follower.on('ring', (/** @type {Ring} */ ring) => {
      for (const { node } of this.#waiting) if (!isServing(ring, node)) this.#watchDown(node)
    })
  }

  /** There is a ring, because it has named the nodes that are watched. */
  get #ring() { return /** @type {Ring} */ (this.follower.ring) }

  /**
   * Adds a request that is sent to a node.
   * @param {ClientRequest} request
   * @param {Node} node
   * @param {number | undefined} slot undefined: any node can serve the request
   */
  add(request, node, slot) {
    const entry = { request, node, slot }
    this.#waiting.add(entry)
    request.once('close', () => this.#waiting.delete(entry))
    if (!isServing(this.#ring, node)) this.#watchDown(node) // there is a newer ring than the one by which the node was chosen
  }

  /**
   * Reports whether a request failed because its node is down.
   * @param {ConnectionError} error
   */
  isAbandoned(error) { return this.#abandoned.has(error.request) }

  /** @param {Node} node */
  isLost(node) { return this.#lost.has(node.address) }

  /**
   * Remembers that a node cannot be reached, until a probe reaches it.
   * @param {Node} node
   */
  async lose(node) {
    if (this.isLost(node)) return
    this.#lost.add(node.address)
    while (!this.connections.isClosed && isServing(this.#ring, node) && await this.#probe(node) !== 'response') await pause()
    this.#lost.delete(node.address)
  }

  /**
   * Ends the requests for a node that is down by the ring, if it does not respond. A node that is down and responds is only cut off from the
   * control plane, or shuts down: it completes its requests.
   * @param {Node} node
   */
  async #watchDown(node) {
    if (this.#down.has(node.address)) return
    this.#down.add(node.address)
    let silentSince = 0
    for (;;) {
      const result = await this.#probe(node)
      const ring = this.#ring
      const waiting = [...this.#waiting].filter((entry) => entry.node.address === node.address)
      if (!waiting.length || isServing(ring, node)) break
      silentSince = result === 'silence' ? silentSince || performance.now() : 0
      for (const { request, slot } of silentSince ? waiting : []) {
        const next = slot === undefined ? ring.up[0] : ring.place(slot).node
        const isReplaced = next && next.status !== 'down' && next.address !== node.address
        if (!isReplaced && performance.now() - silentSince < silenceMax) continue
        this.#abandoned.add(request)
        reset(request)
      }
      await pause()
    }
    this.#down.delete(node.address)
  }

  /**
   * Sends a request to a node, to find out whether it responds. A node that refuses connections may still complete its requests.
   * @param {Node} node
   * @returns {Promise<'response' | 'refused' | 'silence'>}
   */
  async #probe(node) {
    const silent = new AbortController()
    const timer = setTimeout(() => silent.abort(), probeTimeout).unref()
    try {
      const response = await this.connections.send(node.address, { method: 'OPTIONS', path: '*', headers: { Host: node.address.replace(/^.*\/\//, '') }, signal: silent.signal, isBackground: true })
      response.resume()
      return 'response'
    } catch (error) {
      const { cause } = /** @type {{cause?: NodeJS.ErrnoException}} */ (error)
      return silent.signal.aborted || ['EHOSTUNREACH', 'ENETUNREACH', 'ETIMEDOUT'].includes(cause?.code ?? '') ? 'silence' : 'refused'
    } finally {
      clearTimeout(timer)
    }
  }
}

const pause = () => sleep(probeInterval, undefined, { ref: false })

/**
 * @param {Ring} ring
 * @param {Node} node
 */
function isServing(ring, node) {
  const current = ring.node(node.id)
  return current?.address === node.address && current.status !== 'down'
}

module.exports = { NodeWatch }
