'use strict'
const http = require('node:http')

const agent = new http.Agent({ keepAlive: true })
let hasWarned = false

/**
 * Reads or writes the state of a key at the sidecar. POST appends to it.
 * @param {'GET' | 'PUT' | 'POST' | 'DELETE'} method
 * @param {string} key as in the header Stead-Key
 * @param {string} copy as in the header Stead-State
 * @param {string} [body] of PUT and POST
 * @param {Record<string, string>} [fields] further headers
 * @returns {Promise<{text: string, copy: number}>}
 */
async function call(method, key, copy, body = '', fields = {}) {
  if (!process.env.STEAD_SIDECAR) {
    if (!hasWarned) process.emitWarning('STEAD_SIDECAR is not set: all requests share one state, which is only in the memory of this process. Start the service with: stead sidecar --memory-state … -- node …')
    hasWarned = true
    return { text: '', copy: 0 }
  }
  const { status, headers, text } = await send(method, '/state', { 'Stead-Key': key, 'Stead-State': copy, ...fields }, body)
  if (status >= 300) throw problem('state', text)
  return { text, copy: Number(headers['stead-state'] ?? 0) }
}

/**
 * Sends a request that may arrive twice.
 * @param {string} method
 * @param {string} path
 * @param {Record<string, string>} headers
 * @param {string} body
 * @returns {Promise<{status: number, headers: http.IncomingHttpHeaders, text: string}>}
 */
function send(method, path, headers, body) {
  return new Promise((resolve, reject) => {
    const options = { method, agent, headers: { ...headers, 'Content-Length': Buffer.byteLength(body) } }
    const request = http.request(process.env.STEAD_SIDECAR + path, options, (response) => {
      let text = ''
      response.setEncoding('utf8').on('data', (part) => { text += part }).on('error', reject)
        .on('end', () => resolve({ status: response.statusCode ?? 0, headers: response.headers, text }))
    })
    request.on('error', (error) => {
      // The sidecar closes connections that are idle for long. It notices changes that it gets twice.
      if (request.reusedSocket) send(method, path, headers, body).then(resolve, reject)
      else reject(error)
    }).end(body)
  })
}

/**
 * Returns the error for a response of the sidecar (RFC 9457).
 * @param {string} refused
 * @param {string} text
 */
function problem(refused, text) {
  try {
    const { code, title, detail } = JSON.parse(text)
    return Object.assign(new Error(`the sidecar has refused the ${refused}: ${detail ?? title}`), { code })
  } catch {
    return new Error(`the sidecar has refused the ${refused}: ${text}`)
  }
}

module.exports = { call, problem, send }
