'use strict'

/**
 * The problems that requests can have before a node gets them. docs/reference/errors.md describes all codes.
 * @type {Record<string, {status: number, title: string, retryAfter?: number}>}
 */
const codes = {
  bad_key: { status: 400, title: 'the sharding key is repeated, malformed, or not 1 to 1024 bytes long' },
  no_key: { status: 400, title: 'the request has no sharding key' },
  no_ring: { status: 503, title: 'the proxy or node has not received a ring yet', retryAfter: 1 },
  owner_down: { status: 503, title: "the node that has the key's state is down; the request was not sent", retryAfter: 1 },
  owner_timeout: { status: 504, title: 'the node did not respond in time; the request may have been applied' },
  slot_moving: { status: 503, title: 'the slot is moving to another node; nothing of the request was applied', retryAfter: 1 },
  slot_unassigned: { status: 503, title: 'no node holds the slot of this key yet', retryAfter: 1 },
  too_large: { status: 413, title: 'the body is larger than this endpoint takes' },
}

/** A reason why a request fails. To the caller it is a response, as a proxy sends it (RFC 9457). */
class Problem extends Error {
  /**
   * @param {keyof typeof codes} code
   * @param {string} detail
   */
  constructor(code, detail) {
    super(detail)
    this.code = code
  }

  /** @param {{url: URL, method: string}} request */
  response({ url, method }) {
    const { status, title, retryAfter } = codes[this.code]
    const body = `${JSON.stringify({ type: `urn:stead:problem:${this.code}`, title, status, code: this.code, detail: this.message })}\n`
    /** @type {Record<string, string>} */
    const headers = { 'Content-Type': 'application/problem+json', 'Content-Length': String(Buffer.byteLength(body)) }
    if (retryAfter) headers['Retry-After'] = String(retryAfter)
    const response = new Response(method === 'HEAD' ? null : body, { status, headers })
    return Object.defineProperty(response, 'url', { value: url.href })
  }
}

module.exports = { Problem, codes }
