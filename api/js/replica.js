'use strict'
// With --warm-replicas, the sidecar also sends the states that other nodes change: this node may take over from them.
const { subscribe } = require('node:diagnostics_channel')
const { KeyState } = require('./keystate')
const { known, keep, forget } = require('./requests')
const { State } = require('./state')

/** @typedef {import('node:http').IncomingMessage} Request */
/** @typedef {import('node:http').ServerResponse} Response */
/** @typedef {import('node:http').Server} Server */

const path = '/.stead/apply'

/** What states are until a request opens them. */
let Type = /** @type {typeof KeyState} */ (State)

/**
 * Says that the service has states of a type. If it has several, a state is only text until a request shows which one it is.
 * @param {typeof KeyState} type
 */
function addType(type) {
  Type = Type === State ? type : KeyState
}

/**
 * Applies a change that other nodes have stored. Returns the status of the response.
 * @param {import('node:http').IncomingHttpHeaders} headers
 * @param {string} text
 */
async function apply(headers, text) {
  const key = headers['stead-key']
  const copy = Number(headers['stead-state'])
  const length = headers['stead-record-length'] ?? headers['stead-state-length']
  if (typeof key !== 'string' || !copy || Number(length) !== Buffer.byteLength(text)) return 400
  const current = known.get(key)?.deref()
  if (headers['stead-record-length'] === undefined) {
    if (current && copy <= current.copy) return 409
    const state = new Type(key, copy, { text, copy })
    await state.ready
    keep(state)
    return 204
  }
  if (!current || current.isLost || copy !== current.copy) return 409
  try {
    await current.ready
    current.extend(text)
  } catch (error) {
    forget(current) // it may have a part of the change
    throw new Error(`cannot apply a record to the state of the key ${key}: ${/** @type {Error} */ (error).message}`, { cause: error })
  }
  keep(current)
  return 204
}

/**
 * @param {Request} request
 * @param {Response} response
 */
async function respond(request, response) {
  try {
    let text = ''
    for await (const part of request.setEncoding('utf8')) text += part
    response.writeHead(await apply(request.headers, text)).end()
  } catch (error) {
    response.writeHead(500).end(/** @type {Error} */ (error).message) // the sidecar logs it
  }
}

/** @type {WeakSet<Server>} */
const servers = new WeakSet()

// The service does not see these requests: its server does not emit them.
subscribe('http.server.request.start', (message) => {
  const { request, server } = /** @type {{request: Request, server: Server}} */ (message)
  if (request.url !== path || servers.has(server)) return
  servers.add(server)
  const { emit } = server
  server.emit = (/** @type {string} */ event, /** @type {any[]} */ ...args) => {
    if (event !== 'request' || args[0].url !== path) return Reflect.apply(emit, server, [event, ...args])
    respond(args[0], args[1])
    return true
  }
})

module.exports = { addType }
