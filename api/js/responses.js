'use strict'
// Finds the response of a request, and passes the calls of its methods through a Reply.
const { Reply } = require('./reply')

/** @typedef {import('node:http').IncomingMessage} Request */
/** @typedef {import('node:http').ServerResponse} Response */

/** @type {WeakMap<Request, InstanceType<typeof Reply>>} */
const replies = new WeakMap()

/**
 * Has a response replicate what its request changes.
 * @param {Response} response
 * @param {boolean} isInnermost no middleware has wrapped its methods yet
 */
function watch(response, isInnermost) {
  const reply = new Reply(response, isInnermost)
  replies.set(response.req, reply)
  response.writeHead = (/** @type {any[]} */ ...args) => reply.writeHead(args)
  response.flushHeaders = () => reply.flushHeaders()
  response.write = (/** @type {any[]} */ ...args) => reply.write(args)
  response.end = (/** @type {any[]} */ ...args) => reply.end(args)
  return reply
}

/**
 * Returns the reply to a request. There is none for a WebSocket.
 * @param {Request} request
 */
function replyTo(request) {
  const reply = replies.get(request)
  if (reply) return reply
  // The request has begun before this package was loaded, or is a framework's wrapper. Only its socket leads to the response.
  const response = /** @type {{_httpMessage?: Response} | undefined} */ (request.socket)?._httpMessage
  if (response?.req?.headers !== request.headers) return undefined
  return replies.get(response.req) ?? watch(response, false)
}

module.exports = { replyTo, watch }
