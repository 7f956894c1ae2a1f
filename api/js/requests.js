'use strict'
// Which state belongs to a request.
const { AsyncLocalStorage } = require('node:async_hooks')
const { subscribe } = require('node:diagnostics_channel')
const { watchErrors } = require('./errors')
const { replyTo, watch } = require('./responses')
const { State } = require('./state')

/** @typedef {import('node:http').IncomingMessage} Request */
/** @typedef {import('node:http').ServerResponse} Response */
/** @typedef {InstanceType<typeof import('./keystate').KeyState>} KeyState */

const idleMax = 10 * 60 * 1000 // ms; after that, a state that nothing refers to is forgotten

/** @type {Map<string, KeyState>} the states that were used lately, by sharding key */
const recent = new Map()
/** @type {Map<string, WeakRef<KeyState>>} all that something may still refer to */
const known = new Map()
/** @type {AsyncLocalStorage<Request>} the request that the running code belongs to */
const requests = new AsyncLocalStorage()

/**
 * Returns the state of a request's sharding key. All requests of the key get the same object.
 * @template {KeyState} [T=InstanceType<typeof State>]
 * @param {Request} request
 * @param {new (...args: ConstructorParameters<typeof import('./keystate').KeyState>) => T} [Type]
 * @returns {Promise<T>}
 */
async function open(request, Type = /** @type {any} */ (State)) {
  const reply = replyTo(request)
  if (reply) reply.hasValue = true
  return load(request, Type)
}

/**
 * Returns the value of a request's state as a frozen copy. The response need not look for changes then.
 * @param {Request} request
 */
async function read(request) {
  const reply = replyTo(request)
  if (reply) reply.hasRead = true
  const state = await load(request, State)
  if (reply?.hasValue) {
    state.compare() // for the request's own changes
    return state.frozen(state.text)
  }
  if (reply?.isSafe) await state.writing // a long poll runs beside the write that has woken it
  const value = state.frozen(state.kept)
  if (!reply || reply.response.headersSent) await state.sending // no head can tell the sidecar to wait for it
  return value
}

/**
 * Middleware for Express: request.state is the value of the state.
 * @param {Request} request
 * @param {Response} _response
 * @param {(error?: unknown) => void} next
 */
function middleware(request, _response, next) {
  if (keyOf(request) === undefined) { // for example a health check
    Object.defineProperty(request, 'state', { configurable: true, get: refuseKeyless, set: refuseKeyless })
    return next()
  }
  const reply = replyTo(request)
  load(request, State).then((state) => {
    const use = () => {
      if (reply) reply.hasValue = true
      return state
    }
    Object.defineProperty(request, 'state', {
      configurable: true, enumerable: true, get: () => use().value, set: (value) => { use().value = value },
    })
    next()
  }).catch(next)
}

/** @returns {never} */
function refuseKeyless() { throw new Error('the request has no sharding key: no key rule of the cluster applies to it') }

/**
 * Finds or gets the state of a request's key, and has the response name it.
 * @template {KeyState} T
 * @param {Request} request
 * @param {new (...args: ConstructorParameters<typeof import('./keystate').KeyState>) => T} Type
 * @returns {Promise<T>}
 */
async function load(request, Type) {
  const key = keyOf(request) ?? refuseKeyless()
  const copy = Number(request.headers['stead-state'] ?? 0)
  let state = known.get(key)?.deref()
  if (state?.isUnusable) state.undo()
  if (!state || state.isLost || copy > state.copy) state = new Type(key, copy, state?.isUndone && copy <= state.copy ? state.reload() : undefined)
  else if (!state.isOpened && !(state instanceof Type)) state = new Type(key, copy, state)
  if (!(state instanceof Type)) throw new Error('the state of the key is in use in another way: use either open or the same records for all of it')
  state.isOpened = true
  keep(state)
  replyTo(request)?.attach(state)
  watchErrors(request, (failed) => replyTo(failed)?.fail())
  try {
    await state.ready
  } catch (error) {
    state.isLost = true
    throw error
  }
  return state
}

/**
 * Remembers a state, for ten minutes at least.
 * @param {KeyState} state
 */
function keep(state) {
  state.used = Date.now()
  recent.set(state.key, state)
  if (known.get(state.key)?.deref() !== state) known.set(state.key, new WeakRef(state))
}

/**
 * Has the next request get the state from the sidecar.
 * @param {KeyState} state
 */
function forget(state) {
  state.isLost = true
  recent.delete(state.key)
}

/**
 * Returns the request's sharding key, as the sidecar has sent it.
 * @param {Request} request
 * @returns {string | undefined}
 */
function keyOf(request) {
  const key = request.headers['stead-key']
  return typeof key === 'string' ? key : process.env.STEAD_SIDECAR ? undefined : ''
}

setInterval(() => {
  for (const [key, state] of recent) if (Date.now() - state.used > idleMax) recent.delete(key)
  for (const [key, state] of known) if (!state.deref()) known.delete(key)
}, idleMax / 10).unref()

subscribe('http.server.request.start', (message) => {
  const { request, response } = /** @type {{request: Request, response: Response}} */ (message)
  requests.enterWith(request)
  watch(response, true)
})

module.exports = { open, read, middleware, keep, forget, keyOf, known, requests }
