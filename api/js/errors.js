'use strict'
// Which requests of an Express app have failed with an error. Express catches a handler's exception, and has no event for it.

/** @typedef {import('node:http').IncomingMessage} Request */

/** @type {WeakSet<object>} apps, and the prototypes of their layers */
const watched = new WeakSet()

/**
 * Has report called for requests with an error, before the error handlers of a request's app. It does nothing for other frameworks.
 * @param {Request} request
 * @param {(request: Request) => void} report
 */
function watchErrors(request, report) {
  for (let { app } = /** @type {any} */ (request); typeof app?.use === 'function' && !watched.has(app); app = app.parent) {
    watched.add(app)
    app.use(passError) // so that every error reaches a layer
    const layer = (app._router ?? app.router)?.stack?.at(-1) // Express 4, and 5
    if (layer) watchLayers(Object.getPrototypeOf(layer), report)
  }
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
