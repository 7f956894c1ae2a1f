// Sends requests to the control API, on the server that served the page. Paths are relative to the /v1/ of the chosen service.

import { apiOf, chosenService } from './services.js'

/** The URL of the API. Choosing another service loads the page again. */
export const root = apiOf(chosenService())

/** An error of the API, or of the connection to it. */
export class Problem extends Error {
  /**
   * @param {string} code
   * @param {string} detail
   * @param {string} [next]  what to do
   * @param {string} [field]  the parameter that is wrong
   */
  constructor(code, detail, next, field) {
    super(detail)
    this.code = code
    this.next = next
    this.field = field
  }
}

/** Whether a problem leaves it open if a change was made. @param {Problem} problem */
export const isOutcomeUnknown = ({ code }) => ['unreachable', 'ambiguous', 'outcome_unknown'].includes(code)

const anotherServer = 'open the page of another member, or start stead console again'
const readTimeout = 10_000
const writeTimeout = 30_000
/** How long a member may need to ask the nodes, in ms. */
const askTimeout = 60_000
/** Pages of other sites cannot send this header, so members know by it that the console asks. */
const actor = { 'Stead-Actor': 'console' }

/**
 * Reads from the API.
 * @param {string} path
 * @param {Record<string, string | number | undefined>} [query]
 * @returns {Promise<any>}
 */
export async function get(path, query = {}) {
  return decode(await read(path, query, 'application/json'))
}

/**
 * Reads what a member has to ask the nodes for.
 * @param {string} path
 * @param {Record<string, string | number | undefined>} query
 * @param {AbortSignal} [signal]  says that the response is no longer wanted
 * @returns {Promise<any>}
 */
export async function ask(path, query, signal) {
  return decode(await read(path, query, 'application/json', AbortSignal.any([AbortSignal.timeout(askTimeout), ...signal ? [signal] : []])))
}

/**
 * Reads with a question that is too long for an address. It changes nothing.
 * @param {string} path
 * @param {object} body
 * @param {AbortSignal} [signal]  says that the response is no longer wanted
 * @returns {Promise<any>}
 */
export async function inquire(path, body, signal) {
  const headers = { 'Content-Type': 'application/json', ...actor }
  const ends = AbortSignal.any([AbortSignal.timeout(readTimeout), ...signal ? [signal] : []])
  return decode(await request(new URL(path, root), { method: 'POST', headers, body: JSON.stringify(body), signal: ends }))
}

/**
 * Reads the traffic of these nodes, which the overview has only for the busiest. It is not known if there is no leader.
 * @param {string[]} nodes
 * @returns {Promise<import('./types.js').TrafficOf[]>}
 */
export const trafficOf = nodes => get('traffic', { nodes: nodes.join(',') }).then(({ nodes }) => nodes, () => [])

/**
 * Reads something in binary form; null if the API has nothing new.
 * @param {string} path
 * @param {Record<string, string | number | undefined>} query
 * @param {string} type
 * @returns {Promise<ArrayBuffer | null>}
 */
export async function getBytes(path, query, type) {
  const response = await read(path, query, type)
  if (response.status === 204) return null
  return response.ok ? response.arrayBuffer() : decode(response)
}

/**
 * @param {string} path
 * @param {Record<string, string | number | undefined>} query
 * @param {string} type
 * @param {AbortSignal} [signal]
 */
function read(path, query, type, signal = AbortSignal.timeout(readTimeout)) {
  const url = new URL(path, root)
  for (const [name, value] of Object.entries(query)) if (value !== undefined && value !== '') url.searchParams.set(name, String(value))
  return request(url, { headers: { Accept: type, ...actor }, signal })
}

/**
 * Changes something. A request that has no response is sent once more with the same key, so it takes effect once.
 * @param {string} path
 * @param {object} [body]
 * @param {string} [method]
 * @returns {Promise<any>}
 */
export async function send(path, body, method = 'POST') {
  const headers = changeHeaders()
  const attempt = () => request(new URL(path, root), { method, headers, body: body && JSON.stringify(body), signal: AbortSignal.timeout(writeTimeout) })
  try {
    return decode(await attempt())
  } catch (error) {
    if (!(error instanceof Problem) || !['unreachable', 'ambiguous', 'no_leader'].includes(error.code)) throw error
    return decode(await attempt())
  }
}

/**
 * Changes something that can take long, and follows its events. The request is sent only once.
 * @param {string} path
 * @param {object} body
 * @param {(progress: any) => void} progressed
 * @param {string} [idempotencyKey]  of an earlier request that this one repeats
 * @returns {Promise<any>}
 */
export async function sendLong(path, body, progressed, idempotencyKey) {
  const headers = { ...changeHeaders(idempotencyKey), Accept: 'text/event-stream' }
  const response = await request(new URL(path, root), { method: 'POST', headers, body: JSON.stringify(body) })
  if (!response.body || !response.headers.get('Content-Type')?.startsWith(headers.Accept)) return decode(response)
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader()
  for (let rest = ''; ;) {
    const { value } = await reader.read().catch(() => ({ value: undefined }))
    if (value === undefined) throw new Problem('ambiguous', 'The connection has ended before the result arrived.')
    const events = (rest + value).split('\n\n')
    rest = events.pop() ?? ''
    for (const event of events) {
      const [kind, data] = ['event', 'data'].map(name => event.split('\n').find(line => line.startsWith(`${name}:`))?.slice(name.length + 1).trim())
      const content = data && JSON.parse(data)
      if (kind === 'result') return content
      if (kind === 'problem') throw new Problem(content.code, content.detail, content.next)
      if (kind === 'progress') progressed(content)
    }
  }
}

const changeHeaders = (key = newIdempotencyKey()) => ({ 'Idempotency-Key': key, 'Content-Type': 'application/json', ...actor })

/** @returns {string} */
export function newIdempotencyKey() { // crypto.randomUUID exists only on HTTPS pages and loopback
  return Array.from(crypto.getRandomValues(new Uint8Array(16)), byte => byte.toString(16).padStart(2, '0')).join('')
}

/**
 * @param {URL} url
 * @param {RequestInit} init
 */
async function request(url, init) {
  try {
    return await fetch(url, init)
  } catch (error) {
    const slow = error instanceof Error && error.name === 'TimeoutError'
    throw new Problem('unreachable', slow ? 'The server has not responded in time.' : 'The server cannot be reached.', anotherServer)
  }
}

/**
 * @param {Response} response
 * @returns {Promise<any>}
 */
async function decode(response) {
  const body = await response.json().catch(() => null)
  if (response.ok && body === null && response.status !== 204) throw new Problem('unreachable', 'The response has not arrived whole.')
  if (response.ok) return body
  throw new Problem(body?.code ?? String(response.status), body?.detail ?? `The server responded with status ${response.status}.`, body?.next, body?.field)
}
