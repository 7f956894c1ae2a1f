'use strict'
// Which requests of an Express app have failed with an error. Express catches a handler's exception, and has no event for it.

/** @typedef {import('node:http').IncomingMessage} Request */

/** @type {WeakSet<object>} the prototypes of layers */
const watched = new WeakSet()
/** @type {WeakSet<object>} the layers of passError, whose handler other packages may wrap */
const added = new WeakSet()

/**
 * Has report called for requests with an error, before the error handlers of a request's app. It does nothing for other frameworks.
 * @param {Request} request
 * @param {(request: Request) => void} report
 */
function watchApps(request, report) {
  for (let { app } = /** @type {any} */ (request); typeof app?.use === 'function'; app = app.parent) {
    const layers = (app._router ?? app.router)?.stack // Express 4, and 5
    if (!layers || added.has(layers.at(-1))) continue
    app.use(passError) // so that every error reaches a layer, also that of a middleware which was added since the last request
    added.add(layers.at(-1))
    watchLayers(Object.getPrototypeOf(layers.at(-1)), report)
  }
}

/**
 * Is watchApps, also for a request that reaches Express only later. Express then sets its originalUrl.
 * @param {Request} request
 * @param {(request: Request) => void} report
 */
function watchErrors(request, report) {
  if ('app' in request) return watchApps(request, report)
  if ('originalUrl' in request) return
  const set = (/** @type {unknown} */ value) => {
    Object.defineProperty(request, 'originalUrl', { value, configurable: true, enumerable: true, writable: true })
    watchApps(request, report)
  }
  Object.defineProperty(request, 'originalUrl', { configurable: true, set })
}

/**
 * @param {unknown} error
 * @param {unknown} _request
 * @param {unknown} _response
 * @param {(error: unknown) => void} next
 */
function passError(error, _request, _response, next) { next(error) }

/**
 * @param {any} prototype
 * @param {(request: Request) => void} report
 */
function watchLayers(prototype, report) {
  const name = ['handle_error', 'handleError'].find((name) => typeof prototype[name] === 'function')
  if (!name || watched.has(prototype)) return
  watched.add(prototype)
  const handle = prototype[name]
  prototype[name] = function (/** @type {any[]} */ ...args) {
    report(args[1])
    return handle.apply(this, args)
  }
}

module.exports = { watchErrors }
