'use strict'
// A fake cluster on loopback addresses, for the tests of stead/client.
const http = require('node:http')
const { once } = require('node:events')
const { createFetch } = require('../../client')
const { Ring } = require('../../client/ring')

const cluster = '00112233445566778899aabbccddeeff'

/**
 * Returns a ring, by default of 256 slots, in which the first node has all of them.
 * @param {{number?: number, generation?: number, cluster?: string, nodes?: Record<string, string>, statuses?: Record<string, string>, keys?: string[], noKey?: string, epoch?: number, bits?: number, groups?: number, added?: string, sessions?: string, cache?: boolean}} [changes]
 */
function ringOf({ number = 1, generation = 1, cluster: id = cluster, nodes = {}, statuses = {}, keys = ['header:X-Key', 'json:/id'], noKey = 'reject', epoch = 5, bits = 8, groups, added, cache, sessions } = {}) {
  const settings = { service: added ?? 'kv', added: Boolean(added), state: 'none', cache, keys, no_key: noKey, sessions, slot_bits: bits, replicas: 1, hash: 'siphash-2-4', hash_key: '0'.repeat(32), groups }
  const listed = Object.entries(nodes).map(([name, address]) => ({ id: name, address, status: statuses[name] ?? 'up' }))
  const slots = Buffer.alloc(2 ** bits * 10)
  for (let at = 0; at < slots.length; at += 10) {
    slots.writeUInt32BE(listed.length ? epoch : 0, at + 4)
    slots.writeUInt16BE(listed.length ? 0 : 0xffff, at + 8)
  }
  return new Ring(settings, { cluster: id, version: { generation, number }, previous: number - 1, replicas: 1, nodes: listed, slots })
}

/** @typedef {import('node:test').TestContext} TestContext */

/**
 * Starts a server, and returns its address.
 * @param {TestContext} t
 * @param {http.RequestListener} handler
 */
async function serve(t, handler) {
  const server = http.createServer(handler)
  t.after(() => server.closeAllConnections())
  return listen(t, server)
}

/**
 * Has a server listen on a free port, and returns its address.
 * @param {TestContext} t
 * @param {import('node:net').Server} server
 */
async function listen(t, server) {
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.after(() => server.close())
  return `127.0.0.1:${/** @type {import('node:net').AddressInfo} */ (server.address()).port}`
}

/**
 * Responds with what a node or proxy got.
 * @param {string} name
 * @returns {http.RequestListener}
 */
const echo = (name) => async (request, response) => {
  const parts = []
  for await (const part of request) parts.push(part)
  response.setHeader('Stead-Epoch', '5')
  response.setHeader('Content-Type', 'application/json')
  response.end(JSON.stringify({ name, method: request.method, url: request.url, headers: request.headers, body: String(Buffer.concat(parts)) }))
}

/** @typedef {ReturnType<typeof ringOf>} ClusterRing */

/** A member of the control plane, whose ring can change. */
class Member {
  /** @type {((delta?: object) => void)[]} */
  #polls = []
  /** How often the whole ring was fetched. */
  fetches = 0
  /** The value of Stead-Members in its responses. */
  members = ''

  /** @param {ClusterRing} ring */
  constructor(ring) { this.ring = ring }

  get isPolled() { return this.#polls.length > 0 }

  /**
   * @param {ClusterRing} ring
   * @param {object} [delta] for those that wait
   */
  set(ring, delta) {
    this.ring = ring
    for (const respond of this.#polls.splice(0)) respond(delta)
  }

  /** @type {http.RequestListener} */
  handler = (request, response) => {
    response.setHeader('Stead-Cluster', this.ring.cluster)
    const after = new URL(String(request.url), 'http://member').searchParams.get('after')
    const respond = (/** @type {object | undefined} */ delta) => {
      if (this.members) response.setHeader('Stead-Members', this.members)
      response.setHeader('Content-Type', `application/vnd.stead.ring${delta ? '-delta+json' : ''}; v=1`)
      response.end(delta ? JSON.stringify(delta) : this.ring.encode())
    }
    if (after === this.ring.version) {
      this.#polls.push(respond)
      response.once('close', () => { this.#polls = this.#polls.filter((each) => each !== respond) })
    } else {
      respond(undefined)
    }
    if (!after) this.fetches++
  }
}

/**
 * Returns a fetch for nodes, of which the first has all slots, and the member of the control plane.
 * @param {TestContext} t
 * @param {Record<string, string>} nodes addresses
 * @param {Partial<import('../../client').ClientOptions> & Parameters<typeof ringOf>[0] & {ring?: ClusterRing}} [options]
 */
async function connect(t, nodes, options = {}) {
  const member = new Member(options.ring ?? ringOf({ ...options, nodes }))
  const fetch = await createFetch({ members: [await serve(t, member.handler)], ...options })
  t.after(() => fetch.close())
  return { fetch, member }
}

module.exports = { Member, connect, echo, listen, ringOf, serve }
