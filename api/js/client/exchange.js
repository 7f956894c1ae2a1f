'use strict'
const { setMaxListeners } = require('node:events')
const { Body, dataOf } = require('./body')
const { Problem } = require('./problem')
const { toResponse } = require('./response')
const { ConnectionError } = require('./sending')

/** @typedef {InstanceType<typeof import('./router').Router>} Router */

const redirectsMax = 20

// Node.js sets these itself, for each connection.
const connectionHeaders = ['connection', 'content-length', 'expect', 'keep-alive', 'proxy-connection', 'te', 'trailer', 'transfer-encoding', 'upgrade']
const bodyHeaders = ['content-encoding', 'content-language', 'content-location', 'content-type']
const originHeaders = ['authorization', 'cookie', 'host', 'proxy-authorization']

/** A call of fetch: a request, and those that redirects lead to. */
class Exchange {
  #isRedirected = false

  /**
   * @param {Router} router
   * @param {Request} request
   * @param {InstanceType<typeof Body> | undefined} body
   * @param {{signal: AbortSignal | null, deadline: number}} limit
   */
  constructor(router, request, body, { signal, deadline }) {
    this.router = router
    this.body = body
    this.signal = signal
    this.deadline = deadline
    this.url = withoutFragment(new URL(request.url))
    this.method = request.method
    this.redirect = request.redirect
    this.headers = new Headers(request.headers)
    for (const name of connectionHeaders) this.headers.delete(name)
    /** Requests to these go to the cluster. */
    this.origins = [this.url.origin, `${this.url.protocol}//${this.headers.get('host') ?? this.url.host}`]
  }

  /**
   * @param {Router} router
   * @param {RequestInfo | URL} input
   * @param {import('./index').ClientRequestInit} [init]
   */
  static async begin(router, input, { timeout, signal, ...init } = {}) {
    const limit = limitOf(timeout, signal === undefined && input instanceof Request ? input.signal : signal)
    const data = dataOf(init.body)
    const request = new Request(input, { ...init, signal: null, body: data ? undefined : init.body }) // a Request would not return the data
    if (data && ['GET', 'HEAD'].includes(request.method)) throw new TypeError(`a request with the method ${request.method} cannot have a body`)
    if (!/^https?:/.test(request.url)) throw new TypeError(`fetch failed: ${request.url} is not a URL of HTTP`)
    if (data?.type && !request.headers.has('content-type')) request.headers.set('content-type', data.type)
    const length = Number(request.headers.get('content-length') ?? -1)
    const body = data ? new Body(data.data) : request.body ? new Body(request.body, length) : undefined
    await body?.keep()
    return new Exchange(router, request, body, limit)
  }

  /** Returns the response after all redirects. */
  async finish() {
    try {
      for (let redirects = 0; ; redirects++) {
        const response = await this.#send()
        const location = response.headers.get('location')
        if (!location || ![301, 302, 303, 307, 308].includes(response.status) || this.redirect === 'manual') {
          if (this.body?.isReplayable) this.body.close() // the server did not want it
          return response
        }
        response.body?.cancel().catch(() => {})
        if (this.redirect === 'error') throw new TypeError('fetch failed', { cause: new Error('unexpected redirect') })
        if (redirects === redirectsMax) throw new TypeError('fetch failed', { cause: new Error('redirect count exceeded') })
        this.#follow(response.status, location)
      }
    } catch (error) {
      this.body?.close()
      if (error instanceof Problem) return error.response(this)
      throw error instanceof ConnectionError ? new TypeError('fetch failed', { cause: error.cause }) : error
    }
  }

  /** Sends the request to the cluster, or to the server that a redirect has led to. */
  async #send() {
    const { method, headers, body, signal, url } = this
    if (!this.origins.includes(url.origin)) {
      const data = body && (body.whole ?? body.blob ?? body.open())
      const response = await fetch(url, /** @type {RequestInit} */ ({ method, headers, body: data, duplex: 'half', signal, redirect: 'manual' }))
      Object.defineProperty(response, 'redirected', { value: true })
      return response
    }
    /** @type {Record<string, string>} */
    const fields = { host: url.host, accept: '*/*', 'user-agent': 'node', ...Object.fromEntries(headers) }
    if (body && body.length < 0) fields['transfer-encoding'] = 'chunked'
    else if (body || ['POST', 'PUT', 'PATCH'].includes(method)) fields['content-length'] = String(body?.length ?? 0)
    const message = await this.router.deliver({ method, path: url.pathname + url.search, headers: fields, body, signal, deadline: this.deadline })
    return toResponse(message, { method, url: url.href, isRedirected: this.#isRedirected, signal })
  }

  /**
   * Changes the request as a redirect demands.
   * @param {number} status
   * @param {string} location
   */
  #follow(status, location) {
    const next = new URL(location, this.url)
    if (!/^https?:$/.test(next.protocol)) throw new TypeError('fetch failed', { cause: new Error(`the redirect to ${next.protocol} is not HTTP`) })
    if ([301, 302].includes(status) && this.method === 'POST' || status === 303 && !['GET', 'HEAD'].includes(this.method)) {
      this.method = 'GET'
      this.body?.close()
      this.body = undefined
      for (const name of bodyHeaders) this.headers.delete(name)
    }
    if (this.body && !this.body.isReplayable) throw new TypeError('fetch failed', { cause: new Error("the request's body cannot be sent again") })
    if (next.origin !== this.url.origin) for (const name of originHeaders) this.headers.delete(name)
    this.url = withoutFragment(next)
    this.#isRedirected = true
  }
}

/** @param {URL} url */
function withoutFragment(url) {
  url.hash = ''
  return url
}

/**
 * Returns a signal that also ends a request after a timeout, and when that is.
 * @param {number} [timeout] ms
 * @param {AbortSignal | null} [signal]
 */
function limitOf(timeout, signal = null) {
  if (signal) setMaxListeners(0, signal) // each request has one
  if (timeout === undefined) return { signal, deadline: Infinity }
  if (!(timeout > 0)) throw new TypeError('timeout must be a positive number of milliseconds')
  const ended = new AbortController()
  const abort = () => ended.abort(signal?.reason)
  signal?.addEventListener('abort', abort)
  if (signal?.aborted) abort()
  setTimeout(() => {
    signal?.removeEventListener('abort', abort)
    ended.abort(new DOMException('The operation was aborted due to timeout', 'TimeoutError'))
  }, timeout).unref()
  return { signal: ended.signal, deadline: performance.now() + timeout }
}

module.exports = { Exchange }
