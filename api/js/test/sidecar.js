'use strict'
// What the tests need of the sidecar: its local address, and the headers that it adds to requests.
const assert = require('node:assert/strict')
const http = require('node:http')
const { crc32 } = require('node:zlib')

let copies = 0

/** A sidecar whose states are in memory. */
class Sidecar {
  copy = copies += 1000 // of the only key
  taken = false
  change = 0
  text = ''
  writes = 0
  reads = 0
  calls = 0 // requests of the service with a change
  /** @type {(() => Promise<number | void> | number | void) | undefined} called before a write; a number is the status of a refusal */
  beforeWrite
  /** @type {Record<string, any>} by key and path */
  alarms = {}
  losesResponse = false // the connection ends after the next write, before its response
  server = http.createServer((request, response) => this.#serve(request, response))

  async listen() {
    await new Promise((resolve) => this.server.listen(0, '127.0.0.1', () => resolve(undefined)))
    process.env.STEAD_SIDECAR = `http://127.0.0.1:${portOf(this.server)}`
    return this
  }

  close() {
    this.server.close()
    this.server.closeAllConnections()
  }

  /** The copy of the service is outdated: what it has not replicated is undone. */
  undo() {
    this.copy++
    this.taken = false
    this.change = 0
  }

  /**
   * The headers of a request to the service.
   * @returns {Record<string, string>}
   */
  headers() { return { 'Stead-Key': 'acme', 'Stead-State': String(this.copy), 'Stead-Cluster': 'c' } }

  /**
   * Passes on to the service what another node has stored: a whole state, or records.
   * @param {Awaited<ReturnType<typeof serve>>} send
   * @param {string} text
   * @param {boolean} [isRecord]
   */
  async pass(send, text, isRecord = false) {
    const length = { [isRecord ? 'Stead-Record-Length' : 'Stead-State-Length']: String(Buffer.byteLength(text)) }
    const response = await send('/.stead/apply', 'POST', length, text)
    if (response.status === 204) {
      this.text = isRecord ? this.text + text : text
      this.taken = true
    }
    return response
  }

  /**
   * @param {http.IncomingMessage} request
   * @param {http.ServerResponse} response
   */
  async #serve(request, response) {
    let text = ''
    for await (const part of request) text += part
    if (request.url !== '/state') return this.#serveAlarm(request, response, text)
    if (request.method === 'GET') {
      this.reads++
      if (this.taken) this.undo()
      this.taken = true
      return response.writeHead(200, { 'Stead-State': this.copy }).end(this.text)
    }
    const [copy, change] = String(request.headers['stead-state']).split('.').map(Number)
    const status = copy === this.copy ? await this.beforeWrite?.() : 409
    if (status) {
      if (status !== 409) this.undo()
      return response.writeHead(status).end(JSON.stringify({ code: status === 409 ? 'conflict' : 'outcome_unknown', detail: 'refused' }))
    }
    this.calls++
    await this.#store(change, text, request.method === 'POST')
    if (this.losesResponse) {
      this.losesResponse = false
      return request.socket.destroy()
    }
    response.writeHead(204).end()
  }

  /**
   * @param {number} change
   * @param {string} text
   * @param {boolean} isRecord
   */
  async #store(change, text, isRecord) {
    while (isRecord && change > this.change + 1) await new Promise(setImmediate) // for the earlier changes
    if (change <= this.change) return
    this.change = change
    this.text = isRecord ? this.text + text : text
    this.writes++
  }

  /**
   * Stores the change in front of a response's body, and waits for the change that the response names. Returns the rest of the body.
   * @param {Response} response
   */
  async settle(response) {
    const { headers } = response
    const body = Buffer.from(await response.arrayBuffer())
    const [copy, change] = (headers.get('stead-state') ?? '').split('.').map(Number)
    const length = headers.get('stead-state-length') ?? headers.get('stead-record-length')
    const prefix = body.subarray(0, Number(length))
    if (length && copy === this.copy) {
      assert.equal(headers.get('stead-state-checksum'), String(crc32(prefix)))
      await this.#store(change, String(prefix), headers.has('stead-record-length'))
    }
    while (copy === this.copy && this.change < change) await new Promise(setImmediate)
    return body.subarray(prefix.length)
  }

  /**
   * @param {http.IncomingMessage} request
   * @param {http.ServerResponse} response
   * @param {string} text
   */
  #serveAlarm({ method, url, headers }, response, text) {
    const at = `${headers['stead-key']} ${url}`
    if (method === 'DELETE') {
      response.writeHead(this.alarms[at] ? 204 : 404).end()
      delete this.alarms[at]
    } else if (!JSON.parse(text).path.startsWith('/')) {
      response.writeHead(400).end(JSON.stringify({ code: 'invalid', detail: 'path must begin with a slash' }))
    } else {
      this.alarms[at] = JSON.parse(text)
      response.writeHead(201).end(text)
    }
  }
}

/** @param {http.Server} server */
function portOf(server) { return /** @type {import('node:net').AddressInfo} */ (server.address()).port }

/**
 * Starts a service, and returns a function that sends it requests as the sidecar does. Of the response, writesAtHead is how many
 * states were written when its head arrived.
 * @param {import('node:test').TestContext} t
 * @param {Sidecar} sidecar
 * @param {http.RequestListener} handler
 */
async function serve(t, sidecar, handler) {
  const server = http.createServer(handler)
  await new Promise((resolve) => server.listen(0, '127.0.0.1', () => resolve(undefined)))
  t.after(() => {
    server.close()
    server.closeAllConnections()
    sidecar.close()
  })
  return async (path = '/', method = 'GET', headers = {}, body = /** @type {string | undefined} */ (undefined)) => {
    const response = await fetch(`http://127.0.0.1:${portOf(server)}${path}`, {
      method, body, redirect: 'manual', signal: AbortSignal.timeout(10000), headers: { ...sidecar.headers(), ...headers },
    })
    const writesAtHead = sidecar.writes
    const text = String(await sidecar.settle(response))
    return { status: response.status, headers: response.headers, text, writesAtHead }
  }
}

module.exports = { Sidecar, serve }
