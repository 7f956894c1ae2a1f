'use strict'
// The members of the control plane, and which cluster each of them belongs to.
const { setTimeout: sleep } = require('node:timers/promises')
const { RefusedRing } = require('./keyrules')
const { MemberList } = require('./memberlist')
const { decodeRing } = require('./ring')

/** @typedef {InstanceType<typeof import('./ring').Ring>} Ring */
/** @typedef {InstanceType<typeof import('./connections').Connections>} Connections */
/** @typedef {{status: number, type: string, cluster: string, isOld: boolean, body: Buffer}} MemberResponse */

const ringType = 'application/vnd.stead.ring'
const deltaType = 'application/vnd.stead.ring-delta+json'

// milliseconds
const fetchTimeout = 5000
const pollWait = 45_000 // for the member to respond; load balancers end idle requests after 60 s
const pollExtra = 3000 // added at random, so that the polls of many clients spread out
const pollGrace = 5000 // added for the network
const surveyTimeout = 500
const probeTimeout = 2000
const nextMemberDelay = 300 // after which the next member is asked, too

const responseMax = 64 << 20 // bytes

/** Says that a member does not know the service. */
class UnknownService extends Error {
  /** @param {string} name */
  constructor(name) { super(`the cluster has no service ${name}`) }
}

class Members {
  #preferred
  #other = 0 // distributes the requests of check
  /** @type {Map<string, string>} the cluster that each address has named */
  #clusters = new Map()
  #heard = { cluster: '', members: '' } // in the last response with a list

  /**
   * @param {string[]} addresses host:port
   * @param {Connections} connections
   * @param {string} [dataDir] for the list of members
   * @param {string} [service] '': the first one
   */
  constructor(addresses, connections, dataDir, service = '') {
    this.service = service
    this.list = new MemberList(addresses, dataDir)
    this.connections = connections
    this.#preferred = addresses[Math.floor(Math.random() * addresses.length)]
  }

  /** The addresses that get requests, beginning with the preferred one. */
  get addresses() {
    const { inUse } = this.list
    const first = Math.max(0, inUse.indexOf(this.#preferred))
    return [...inUse.slice(first), ...inUse.slice(0, first)]
  }

  /** The address of the member that gets the next request. */
  get current() { return this.addresses[0] }

  /** Turns to the next member. An address that is not in use may work now. */
  skip() {
    const [current, next = current] = this.addresses
    this.#preferred = current === this.#preferred ? next : current
    this.probe()
  }

  /** Begins with the saved list. If that has none of the given addresses, it waits a moment for a member. */
  async resume() {
    await this.list.load()
    const found = this.probe()
    if (!this.list.settled.length) await Promise.race([found, sleep(surveyTimeout, undefined, { ref: false })])
  }

  /** Finds out which of the doubtful addresses lead to the cluster. It returns when one does, or none. */
  async probe() {
    await Promise.any(this.list.doubtful.map(async (address) => {
      const cluster = await this.#get(address, '/livez', {}, probeTimeout).then((response) => response.cluster, () => '')
      this.list.record(address, cluster)
      if (cluster !== this.list.cluster) throw new Error('there is no member of the cluster')
    })).catch(() => {})
  }

  /**
   * Takes the list of members from the last response that had one, if that is of the client's cluster.
   * @param {string} cluster
   * @returns {boolean} whether the list is a new one
   */
  learn(cluster) {
    const isNew = this.#heard.cluster === cluster && this.list.learn(cluster, this.#heard.members)
    if (isNew) this.probe()
    return isNew
  }

  /**
   * Sends a request to the API of the service. A member from before services has only the paths of the first one, so checkService checks
   * each ring.
   * @param {string} member
   * @param {string} path
   * @param {Record<string, string>} headers
   * @param {number} timeout ms
   * @param {AbortSignal} [closed]
   */
  async #get(member, path, headers, timeout, closed) {
    if (this.service) {
      const response = await this.#send(member, `/services/${this.service}${path}`, headers, timeout, closed)
      if (response.status !== 404 || !response.isOld) return response
      closed?.throwIfAborted()
    }
    return this.#send(member, path, headers, timeout, closed)
  }

  /**
   * Throws unless a ring is that of the service.
   * @param {Ring} ring
   */
  checkService(ring) {
    if (this.service && ring.settings.service !== this.service) throw new UnknownService(this.service)
  }

  /**
   * @param {string} member
   * @param {string} path
   * @param {Record<string, string>} headers
   * @param {number} timeout ms
   * @param {AbortSignal} [closed]
   * @returns {Promise<MemberResponse>}
   */
  async #send(member, path, headers, timeout, closed) {
    const ended = new AbortController()
    const timer = setTimeout(() => ended.abort(new Error('the member did not respond in time')), timeout).unref()
    const close = () => ended.abort(closed?.reason)
    closed?.addEventListener('abort', close)
    try {
      const response = await this.connections.send(member, { method: 'GET', path, headers: { Host: member, ...headers }, signal: ended.signal, isBackground: true })
      const parts = []
      let size = 0
      for await (const part of response) {
        parts.push(part)
        if ((size += part.length) > responseMax) throw new Error(`the response is longer than ${responseMax} bytes`)
      }
      const cluster = String(response.headers['stead-cluster'] ?? '')
      if (cluster) this.#clusters.set(member, cluster)
      const members = String(response.headers['stead-members'] ?? '')
      if (members) this.#heard = { cluster, members }
      const isOld = 'stead-cluster' in response.headers && !('stead-service' in response.headers)
      return { status: response.statusCode ?? 0, type: (response.headers['content-type'] ?? '').split(';')[0], cluster, isOld, body: Buffer.concat(parts) }
    } finally {
      clearTimeout(timer)
      closed?.removeEventListener('abort', close)
    }
  }

  /**
   * Returns a ring that is newer than have, or undefined if there was none for a while.
   * @param {Ring | undefined} have
   * @param {AbortSignal} closed
   * @returns {Promise<Ring | undefined>}
   */
  async poll(have, closed) {
    if (!have) return this.#fetchAny(closed)
    const member = this.current
    this.#preferred = member
    const wait = Math.round(pollWait + Math.random() * pollExtra)
    const began = performance.now()
    const path = `/v1/ring?after=${have.version}&wait=${wait}ms`
    const headers = { Accept: `${deltaType}, ${ringType}`, 'Stead-Cluster': have.cluster, 'Stead-Members': this.list.header }
    const response = await this.#get(member, path, headers, wait + pollGrace, closed)
    if (response.status === 204) {
      const hasNewMembers = this.learn(have.cluster)
      if (!hasNewMembers && performance.now() - began < pollWait / 2) throw new Error('the member responded too early and without a ring')
      return undefined
    }
    if (response.status === 200) {
      try {
        return response.type === deltaType ? have.apply(JSON.parse(String(response.body))) : decodeRing(response.body)
      } catch {
        return this.#fetch(member, closed)
      }
    }
    if (['version_gone', 'wrong_cluster'].includes(codeOf(response))) return this.#fetch(member, closed)
    throw failure(response)
  }

  /**
   * Returns the current ring of the first member that responds. Members that do not respond delay it little.
   * @param {AbortSignal} closed
   * @returns {Promise<Ring>}
   */
  #fetchAny(closed) {
    return new Promise((resolve, reject) => {
      const { addresses } = this
      const count = addresses.length
      let asked = 0, failed = 0
      /** @type {NodeJS.Timeout | undefined} */
      let timer
      const askNext = () => {
        clearTimeout(timer)
        if (asked === count) return
        const member = addresses[asked++]
        timer = setTimeout(askNext, nextMemberDelay).unref()
        this.#fetch(member, closed).then((ring) => {
          clearTimeout(timer)
          asked = count
          this.#preferred = member
          resolve(ring)
        }, (error) => {
          if (++failed === count || error instanceof RefusedRing) reject(error)
          askNext()
        })
      }
      askNext()
    })
  }

  /**
   * Returns the ring of another member if it is newer. The one that is polled may have vanished.
   * @param {Ring} have
   * @param {AbortSignal} closed
   */
  async check(have, closed) {
    this.probe()
    const others = this.addresses.slice(1)
    if (!others.length) return undefined
    const member = others[this.#other++ % others.length]
    const response = await this.#get(member, '/v1/ring', { Accept: ringType, 'If-None-Match': `"${have.version}"` }, fetchTimeout, closed)
    if (response.status !== 200) return undefined
    const ring = decodeRing(response.body)
    return ring.cluster === have.cluster && ring.isNewerThan(have) ? ring : undefined
  }

  /**
   * Returns the current ring.
   * @param {string} member
   * @param {AbortSignal} closed
   */
  async #fetch(member, closed) {
    const response = await this.#get(member, '/v1/ring', { Accept: ringType, 'Stead-Members': this.list.header }, fetchTimeout, closed)
    if (response.status === 404 && codeOf(response) === 'service_unknown') throw new UnknownService(this.service)
    if (response.status !== 200 || response.type !== ringType) throw failure(response)
    return decodeRing(response.body)
  }

  /**
   * Reports whether more members belong to a cluster than to any other one.
   * @param {string} cluster
   */
  async mostAgree(cluster) {
    if (this.addresses.length === 1) return true
    await Promise.allSettled(this.addresses.map((member) => {
      if (this.#clusters.get(member) === cluster) return undefined
      this.#clusters.delete(member)
      return this.#get(member, '/livez', {}, surveyTimeout)
    }))
    const clusters = this.addresses.map((member) => this.#clusters.get(member))
    const count = (/** @type {string} */ of) => clusters.filter((named) => named === of).length
    return clusters.every((named) => !named || named === cluster || count(named) < count(cluster))
  }

  /**
   * Reports whether more than half of the members belong to other clusters.
   * @param {string} cluster
   */
  mostAreOutside(cluster) {
    const clusters = this.addresses.map((member) => this.#clusters.get(member))
    return 2 * clusters.filter((named) => named && named !== cluster).length > clusters.length
  }
}

/** @param {MemberResponse} response */
function codeOf({ body }) {
  try {
    return JSON.parse(String(body)).code
  } catch {
    return undefined
  }
}

/** @param {MemberResponse} response */
function failure(response) {
  const code = codeOf(response)
  return new Error(code ? `the member responded with ${response.status} ${code}` : `the response has status ${response.status} and is not from a Stead control plane`)
}

module.exports = { Members, UnknownService }
