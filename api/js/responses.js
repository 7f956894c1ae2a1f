'use strict'
// Every response says which change of the state it has seen. The sidecar holds it back until that is replicated.

/** @typedef {import('node:http').IncomingMessage} Request */
/** @typedef {import('node:http').ServerResponse} Response */
/** @typedef {InstanceType<typeof import('./keystate').KeyState>} KeyState */

/** @type {WeakMap<Request, KeyState>} what the handler of a request has opened */
const opened = new WeakMap()
/** @type {WeakMap<Request, Response>} */
const responses = new WeakMap()
/** @type {WeakSet<Request>} those whose handler has thrown, or passed on an error */
const failed = new WeakSet()

// Values of Stead-State for which the sidecar sends an error instead of the response.
const outdated = '0'
const unusable = 'a value without a JSON form'

/**
 * Has a response replicate what its request changes.
 * @param {Request} request
 * @param {Response} response
 */
function watch(request, response) {
  responses.set(request, response)
  const { writeHead, end } = response
  response.writeHead = /** @type {typeof writeHead} */ (function (/** @type {any[]} */ ...args) {
    const version = response.headersSent ? undefined : settle(request, args[0])
    if (version === unusable) args = [500, 'Internal Server Error', ...args.slice(1).filter((arg) => typeof arg !== 'string')]
    return writeHead.apply(response, /** @type {any} */ (version ? withVersion(response, args, version) : args))
  })
  response.end = /** @type {typeof end} */ (function (...args) {
    const state = opened.get(request)
    const finish = () => end.apply(response, /** @type {any} */ (args))
    if (!response.headersSent || !state || state.isSaved()) return finish()
    response.cork() // it has changed after the response had begun, and what was just written may complete the body
    state.save().then(() => {
      response.uncork()
      finish()
    }, (error) => response.destroy(error))
    return response
  })
}

/**
 * Begins to replicate what a request has changed, or undoes it. Returns the header Stead-State of the response, if it needs one.
 * @param {Request} request
 * @param {number} status
 */
function settle(request, status) {
  const state = opened.get(request)
  if (!state) return undefined
  if (status >= 500 && failed.has(request)) state.undo()
  let version = status < 400 ? outdated : undefined // a success must not be reported for changes that another request has undone
  try {
    if (!state.isUndone) return state.saveChanges()
  } catch (error) {
    process.emitWarning(`a change of the key ${state.key} is undone, because JSON cannot express it: ${/** @type {Error} */ (error).message}`)
    state.undo()
    version = unusable
  }
  opened.delete(request)
  return version
}

/**
 * Returns the arguments of writeHead for a response with the header Stead-State.
 * @param {Response} response
 * @param {any[]} args
 * @param {string} version
 */
function withVersion(response, args, version) {
  const list = args.at(-1)
  if (!Array.isArray(list)) {
    response.setHeader('Stead-State', version)
    return args
  }
  const field = ['Stead-State', version] // after setHeader, Node.js would keep only one field of each name in the list
  return [...args.slice(0, -1), Array.isArray(list[0]) ? [...list, field] : [...list, ...field]]
}

/**
 * Notes that the handler of a request has failed. What it has changed is undone, unless its response has a status below 500.
 * @param {Request} request
 */
function fail(request) {
  failed.add(request)
  if (responses.get(request)?.headersSent) opened.get(request)?.undo()
}

module.exports = { fail, opened, responses, watch }
