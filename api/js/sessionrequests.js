'use strict'
// Which request a session belongs to. express-session tells its store only the session's id, and the asynchronous context is that of
// another request in the callbacks of a shared connection. So this module watches the two properties that express-session gives a request.
const { IncomingMessage } = require('node:http')
const { replyTo } = require('./responses')

/** @type {Map<string, Set<IncomingMessage>>} the requests in progress, by the id of their session, the latest last */
const inProgress = new Map()
/** @type {WeakMap<IncomingMessage, Set<string>>} the ids of sessions that are under a request's key, if they exist */
const owned = new WeakMap()
/** @type {IncomingMessage | undefined} the request whose sessionStore is being called */
let caller

/**
 * Begins to watch all requests, also those for WebSockets, which a server does not announce.
 * @param {Function} Store the class of the stores that need to know their caller
 */
function watchRequests(Store) {
  watchProperty('sessionStore', (request, store) => store instanceof Store ? bind(store, request) : store)
  watchProperty('sessionID', (request, id) => {
    if (typeof id === 'string') track(request, id)
    return id
  })
}

/**
 * @param {string} name
 * @param {(request: IncomingMessage, value: any) => unknown} convert returns what the property becomes when it is set
 */
function watchProperty(name, convert) {
  const values = new WeakMap()
  const inherited = {
    configurable: true,
    get() { return values.get(this) },
    /** @this {IncomingMessage} */
    set(/** @type {unknown} */ value) {
      values.set(this, convert(this, value))
      Object.defineProperty(this, name, listed)
    },
  }
  const listed = { ...inherited, enumerable: true }
  Object.defineProperty(IncomingMessage.prototype, name, inherited)
}

/**
 * Returns a store whose methods know the request that calls them.
 * @param {any} store
 * @param {IncomingMessage} request
 */
function bind(store, request) {
  return new Proxy(store, {
    get(_, name) {
      if (typeof store[name] !== 'function' || name === 'constructor') return store[name]
      return (/** @type {unknown[]} */ ...args) => {
        const outer = caller
        caller = request
        try {
          return store[name](...args)
        } finally {
          caller = outer
        }
      }
    },
  })
}

/**
 * @param {IncomingMessage} request
 * @param {string} id
 */
function track(request, id) {
  own(request, id)
  const connection = replyTo(request)?.response ?? request.socket
  const requests = inProgress.get(id) ?? new Set()
  if (!connection || connection.destroyed || requests.has(request)) return
  inProgress.set(id, requests.add(request))
  connection.once('close', () => {
    requests.delete(request)
    if (requests.size === 0) inProgress.delete(id)
  })
}

/**
 * Notes that a session is under the key of a request.
 * @param {IncomingMessage} request
 * @param {string} id
 */
function own(request, id) { owned.set(request, (owned.get(request) ?? new Set()).add(id)) }

/**
 * @param {IncomingMessage} request
 * @param {string} id
 */
function owns(request, id) { return owned.get(request)?.has(id) ?? false }

/**
 * Returns the requests to whose keys a call of the store belongs, the likeliest last. They are none if only the context can tell.
 * @param {string} id
 * @returns {IncomingMessage[]}
 */
function requestsFor(id) {
  if (caller && (owns(caller, id) || !inProgress.has(id))) return [caller]
  return [...inProgress.get(id) ?? []]
}

module.exports = { own, owns, requestsFor, watchRequests }
