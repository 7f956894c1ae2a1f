'use strict'
const { bodyMax, findKey, isForAlarms, needsBody } = require('./keyrules')
const { groupName } = require('./groups')
const { Problem } = require('./problem')
const { ConnectionError } = require('./sending')

/** @typedef {InstanceType<typeof import('./router').Router>} Router */
/** @typedef {InstanceType<typeof import('./ring').Ring>} Ring */
/** @typedef {import('./ring').Node} Node */
/** @typedef {import('node:http').IncomingMessage} IncomingMessage */
/**
 * @typedef {object} OutgoingRequest
 * @property {string} method
 * @property {string} path with the query
 * @property {Record<string, string>} headers with Host and those for the body; names are in lower case
 * @property {InstanceType<typeof import('./body').Body>} [body]
 * @property {AbortSignal | null} [signal]
 * @property {number} deadline when the caller stops waiting, by performance.now()
 */

// Limits of the attempts to deliver a request. They are those of a proxy. Times are in milliseconds.
const redirectsMax = 3
const connectTimeout = 3000
const connectDelayMin = 10
const connectDelayMax = 200
const misdirectedDelay = 250
const misdirectedMax = 10_000 // nodes may refuse a request for this long while its slot moves
const deadlineMax = 60_000 // how long a node may still begin to handle a request without a deadline

/** Thrown if the node cannot be reached from here. */
const unreachable = new Error('the node cannot be reached')

/** Thrown if the service is routed by sessions, and not by keys. */
const needsSessions = new Error('only a proxy routes by sessions')

/** @type {unknown} the ring and the node of a request until it is routed */
const unrouted = undefined

/** Brings one request to the node that has the state of its key. */
class Delivery {
  #ring = /** @type {Ring} */ (unrouted)
  /** @type {Buffer | undefined} undefined: the request may go to any node */
  #key
  #slot = 0
  #epoch = 0
  #node = /** @type {Node} */ (unrouted)

  #knowsClock = false // a node has refused the request because of its deadline
  #redirects = 0 // 421 responses that were followed by this ring
  #refusedUntil = 0
  #sent = 0 // when the last attempt began
  #connectUntil = 0
  #connectDelay = connectDelayMin
  #failure = '' // why the node could not be reached

  /**
   * @param {Router} router
   * @param {OutgoingRequest} request
   */
  constructor(router, request) {
    this.router = router
    this.request = request
  }

  /** The body can be sent from its beginning. */
  get #hasBody() { return this.request.body?.isReplayable ?? true }

  /**
   * Sends the request until a node has responded. It throws a Problem where a proxy would respond with one.
   * @returns {Promise<IncomingMessage>}
   */
  async deliver() {
    if (!this.router.follower.ring) return this.#sendToProxy(new Problem('no_ring', `there is no ring yet: ${this.router.follower.failure || 'no member of the control plane has responded'}`))
    try {
      await this.#route()
      for (;;) {
        const response = await this.#attempt()
        if (response) return response
      }
    } catch (error) {
      if (error === needsSessions) {
        return this.#sendToProxy(new Problem('no_key', 'the service has the setting sessions, and only a proxy routes by sessions: configure one'))
      }
      if (isNoKey(error) && this.#ring.settings.no_key === 'sticky') {
        return this.#sendToProxy(new Problem('no_key', 'the request has no key, and only a proxy gives out keys: configure one')) // in a cookie
      }
      if (error !== unreachable) throw error
      return this.#sendToProxy(new Problem('owner_down', `node ${this.#node.id} is ${this.#node.status} in ring ${this.#ring.version} and could not be reached${this.#failure}`))
    }
  }

  /** Finds key, slot and node by the current ring. */
  async #route() {
    const ring = this.#ring = /** @type {Ring} */ (this.router.follower.ring)
    if (ring.settings.sessions) throw needsSessions
    this.#key = await this.#findKey()
    if (!this.#key) {
      if (!ring.up.length) throw new Problem('owner_down', `no node is up in ring ${ring.version}`)
      const reachable = ring.up.filter((each) => this.#isReachable(each))
      this.#node = (reachable.length ? reachable : ring.up)[this.router.next() % (reachable.length || ring.up.length)]
      if (!reachable.length) throw unreachable
      return
    }
    const { slot, epoch, node } = ring.locate(this.#key)
    if (!node) throw new Problem('slot_unassigned', `slot ${slot} has no node in ring ${ring.version}`)
    if (ring.settings.groups) this.#key = Buffer.from(groupName(slot, ring.settings.groups))
    this.#slot = slot
    this.#epoch = epoch
    this.#node = node
    if (node.status === 'down' || !this.#isReachable(node)) throw unreachable
  }

  /**
   * Returns false if a request for a node should go to a proxy.
   * @param {Node} node
   */
  #isReachable(node) { return !this.router.proxies.length || !this.router.watch.isLost(node) }

  /** Returns the request's key, or undefined if it has none and needs none. */
  async #findKey() {
    const { path: target, headers, body } = this.request
    const { cache: isLenient, keys, no_key: noKey } = this.#ring.settings
    const find = (length = body?.length ?? 0) => findKey(this.#ring.rules, { target, headers: Object.entries(headers), length, body: body?.whole, isLenient }).key
    try {
      try {
        return find()
      } catch (error) {
        if (error !== needsBody || !body) throw error
        return await body.read(bodyMax).then(() => find(), (failure) => {
          if (failure?.code !== 'too_large') throw failure
          return find(Infinity)
        })
      }
    } catch (error) {
      if (!isNoKey(error) || isForAlarms(target)) throw error
      if (noKey === 'new') return this.#key ?? this.#ring.freshKey()
      if (noKey === 'any' || (noKey === 'reject' && isLenient && keys?.some((rule) => rule.startsWith('json:')))) return undefined
      throw error
    }
  }

  /** Sends the request to the node. Returns undefined if it has to be sent again. */
  async #attempt() {
    const { method, path, headers, body, signal, deadline } = this.request
    const node = this.#node, key = this.#key, slot = this.#slot, clock = this.router.clockOf(node)
    const sent = this.#sent = performance.now()
    const expires = clock.at(Math.min(deadline, sent + deadlineMax))
    const own = {
      'Stead-Cluster': this.#ring.cluster,
      'Stead-Node': node.id,
      ...key && { 'Stead-Key': encodeKey(key), 'Stead-Slot': String(slot), 'Stead-Epoch': String(this.#epoch) },
      ...expires && { 'Stead-Expires': expires },
    }
    let response
    try {
      response = await this.router.nodes.send(node.address, {
        method, path, headers: { ...withoutOwn(headers), ...own }, body, signal,
        onSend: (request) => this.router.watch.add(request, node, key && slot),
      })
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error
      await this.#retry(error)
      return undefined
    }
    clock.learn(response.headers['stead-clock'], sent)
    if (this.#isRefused(response)) {
      await this.#redirect(response)
      return undefined
    }
    response.rawHeaders = response.rawHeaders.filter((_, i, all) => !isOwn(all[i - i % 2]))
    if (headers['stead-show'] === 'node') {
      response.rawHeaders.push('Stead-Node', node.id, ...key ? ['Stead-Slot', String(slot), 'Stead-Epoch', String(this.#epoch)] : [])
    }
    return response
  }

  /**
   * Reports whether the node has refused the request because it does not have the slot, or is another node. A service can also respond
   * with 421 itself, without these headers.
   * @param {IncomingMessage} response
   */
  #isRefused({ statusCode, headers }) {
    return statusCode === 421 && Boolean(headers['stead-node'] || this.#key && headers['stead-epoch'])
  }

  /**
   * Decides where to send a request that a node has refused.
   * @param {IncomingMessage} response
   */
  async #redirect(response) {
    const { headers } = response
    response.resume() // so that the connection can be used again
    const moving = (/** @type {string} */ why) => new Problem('slot_moving', `slot ${this.#slot} is moving to another node: ${why}`)
    if (!this.#hasBody) {
      this.router.follower.hurry() // for the caller's next attempt
      throw moving("the request's body is too long to be sent again")
    }
    if (headers['stead-node']) return this.#reconnect() // another node is at the address
    if (headers['stead-clock'] && !this.#knowsClock) { // the node has refused a write because it could be late; now its clock is known
      this.#knowsClock = true
      return undefined
    }
    const epoch = Number(headers['stead-epoch']), owner = this.#ring.node(String(headers['stead-owner']))
    if (epoch > this.#epoch && owner && owner.status !== 'down' && this.#redirects < redirectsMax) {
      this.#redirects++
      this.#epoch = epoch
      this.#node = owner
      return undefined
    }
    this.#refusedUntil ||= performance.now() + misdirectedMax
    if (performance.now() > this.#refusedUntil) throw moving('no newer ring arrived in time')
    const previous = this.#ring
    await this.router.follower.newer(previous, misdirectedDelay, this.request.signal)
    await this.#route()
    if (this.#ring !== previous) this.#redirects = 0
    return undefined
  }

  /**
   * Decides whether to send a request again that got no response.
   * @param {InstanceType<typeof ConnectionError>} error
   */
  async #retry(error) {
    if (!error.isSent) {
      const node = this.#node
      this.#failure = `: ${error.message}`
      const hasProxies = this.router.proxies.length > 0
      // Without proxies, the node is tried at least twice: packets may get lost, and this program may have had no CPU.
      return this.#reconnect(hasProxies ? this.#sent : performance.now()).catch((reason) => {
        if (reason === unreachable && hasProxies) this.router.watch.lose(node)
        throw reason
      })
    }
    if (this.#node.address.includes('h2c://') && error.isNotHTTP) throw unreachable // it speaks only HTTP/2, and has run nothing
    const canRepeat = this.#hasBody && isRepeatable(this.request)
    if (this.router.watch.isAbandoned(error)) {
      if (!canRepeat) throw new Problem('owner_timeout', `node ${this.#node.id} is down and does not respond`)
      return this.#route()
    }
    if (!error.hasEnded || !canRepeat) throw error
    return this.#reconnect()
  }

  /**
   * Waits a moment and routes the request again, possibly by a newer ring.
   * @param {number} [since] when the first attempt began
   */
  async #reconnect(since = performance.now()) {
    if (!this.#hasBody) throw unreachable
    this.#connectUntil ||= since + connectTimeout
    if (performance.now() + this.#connectDelay >= this.#connectUntil) return this.#replaceNode()
    await this.router.follower.newer(this.#ring, this.#connectDelay, this.request.signal)
    this.#connectDelay = Math.min(2 * this.#connectDelay, connectDelayMax)
    return this.#route()
  }

  /** Routes the request again if its slot has another node by now. */
  async #replaceNode() {
    const previous = this.#node.address
    if (!this.#key || this.router.follower.ring === this.#ring) throw unreachable
    await this.#route()
    if (this.#node.address === previous) throw unreachable
    this.#connectUntil = 0
  }

  /**
   * Sends the request to a proxy, or throws the problem if there is none.
   * @param {InstanceType<typeof Problem>} problem
   */
  async #sendToProxy(problem) {
    const { service } = this.router // the proxy refuses the request if its routes choose another one
    const { method, path, headers, body, signal } = this.request
    const request = service ? { method, path, headers: { ...withoutOwn(headers), 'Stead-Service': service }, body, signal } : this.request
    for (let left = this.router.proxies.length; left > 0 && this.#hasBody; left--) {
      const { address, connections } = this.router.proxies[this.router.next() % this.router.proxies.length]
      try {
        return await connections.send(address, request)
      } catch (error) {
        if (!(error instanceof ConnectionError) || error.isSent) throw error
      }
    }
    throw problem
  }
}

/**
 * Reports whether a request may run twice.
 * @param {OutgoingRequest} request
 */
const isRepeatable = ({ method, headers }) => ['GET', 'HEAD', 'OPTIONS', 'TRACE'].includes(method) || Boolean(headers['idempotency-key'])

/** @param {unknown} error */
const isNoKey = (error) => error instanceof Problem && error.code === 'no_key'

/** @param {string} name of a header between proxies and nodes */
const isOwn = (name) => /^stead[^a-z0-9]/i.test(name)

/** @param {Record<string, string>} headers */
const withoutOwn = (headers) => Object.keys(headers).some(isOwn) ? Object.fromEntries(Object.entries(headers).filter(([name]) => !isOwn(name))) : headers

/**
 * Percent-encodes a key, as nodes expect it.
 * @param {Buffer} key
 */
const encodeKey = (key) => key.toString('latin1').replace(/[^\w.~-]/g, (c) => `%${c.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`)

module.exports = { Delivery }
