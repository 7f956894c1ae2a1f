'use strict'
// A session store for Express: app.use(session({ store: new SessionStore(), … }))
const { Store } = require('express-session')
const { open, keyOf, requests } = require('./requests')
const { replyTo } = require('./responses')
const { own, owns, requestsFor, watchRequests } = require('./sessionrequests')
require('./replica')

/** @typedef {import('node:http').IncomingMessage} Request */
/** @typedef {import('express-session').SessionData} SessionData */
/** @typedef {Record<string, {expires: number, session: SessionData}>} Sessions by id */

const property = 'express-session' // of the state's value; it has the Sessions
const attemptsMax = 5
let hasWarned = false

/** Sessions, in the state of their request's sharding key. */
class SessionStore extends Store {
  /** @param {{ttl?: number}} [options] */
  constructor({ ttl = 24 * 60 * 60 } = {}) {
    super()
    this.ttl = ttl
  }

  /**
   * @param {string} id
   * @param {(error: unknown, session?: SessionData | null) => void} callback
   */
  get(id, callback) {
    look(requestOf(id), (sessions) => {
      const found = sessions[id]
      return found && found.expires > Date.now() ? copyOf(found.session) : null
    }).then((session) => callback(null, session), callback)
  }

  /**
   * @param {string} id
   * @param {SessionData} session
   * @param {(error?: unknown) => void} [callback]
   */
  set(id, session, callback) {
    const request = requestOf(id, session)
    const copy = copyOf(session)
    if (request) own(request, id)
    report(change(request, (sessions) => { sessions[id] = { expires: this.#expires(copy.cookie), session: copy } }), callback)
  }

  /**
   * Stores the session's cookie, unless it only ends later, by less than a hundredth of the remaining time.
   * @param {string} id
   * @param {SessionData} session
   * @param {(error?: unknown) => void} [callback]
   */
  touch(id, session, callback) {
    const { cookie } = copyOf({ cookie: session.cookie })
    report(change(requestOf(id, session), (sessions) => {
      const found = sessions[id]
      if (!found || found.expires <= Date.now()) return
      const expires = this.#expires(cookie)
      const isSame = JSON.stringify({ ...cookie, expires }) === JSON.stringify({ ...found.session.cookie, expires })
      if (!isSame || expires < found.expires || expires - found.expires > (expires - Date.now()) / 100) {
        sessions[id] = { expires, session: { ...found.session, cookie } }
      }
    }), callback)
  }

  /**
   * Fails for the session of another sharding key, which may be on another machine.
   * @param {string} id
   * @param {(error?: unknown) => void} [callback]
   */
  destroy(id, callback) {
    const known = requestsFor(id)
    const destroying = (known.length > 0 ? known : [requests.getStore()]).map(async (request) => {
      await change(request, (sessions) => {
        if (id in sessions) own(request, id)
        delete sessions[id]
      })
      if (owns(request, id) || !process.env.STEAD_SIDECAR) return
      throw Object.assign(new Error('cannot destroy the session: it has ended, or belongs to another sharding key'), { code: 'not_found' })
    })
    report(Promise.all(destroying), callback)
  }

  /** @param {SessionData['cookie'] | undefined} cookie */
  #expires(cookie) {
    return cookie?.expires ? new Date(cookie.expires).getTime() : Math.min(Date.now() + this.ttl * 1000, Number.MAX_SAFE_INTEGER)
  }
}

watchRequests(SessionStore)

/**
 * Returns the request of a session, or the one that is being handled.
 * @param {string} id
 * @param {SessionData} [session]
 * @returns {Request | undefined}
 */
function requestOf(id, session) {
  const request = /** @type {any} */ (session)?.req // Store.load makes up one without headers
  return request?.headers ? request : requestsFor(id).at(-1) ?? requests.getStore()
}

/**
 * @param {Promise<unknown>} done
 * @param {(error?: any) => void} [callback]
 */
function report(done, callback) { done.then(() => callback?.(), callback ?? ((error) => process.emitWarning(error))) }

/**
 * Changes sessions. The promise is resolved when that is replicated. No byte of the response is sent before.
 * @param {Request | undefined} request
 * @param {(sessions: Sessions) => void} use
 */
async function change(request, use) {
  const response = request && replyTo(request)?.response
  response?.cork()
  try {
    await run(request, use)
  } catch (error) {
    response?.destroy(/** @type {Error} */ (error)) // express-session would send it nevertheless
    throw error
  }
  response?.uncork()
}

/**
 * Calls use with the sessions of a request's sharding key. It leaves saving to the response, if it can: what an earlier middleware has
 * changed must be undone if a later one throws.
 * @template T
 * @param {Request | undefined} request
 * @param {(sessions: Sessions) => T} use
 */
async function look(request, use) {
  const isHeadAhead = request && keyOf(request) !== undefined && replyTo(request)?.response.headersSent === false
  return isHeadAhead ? useIn(await open(request), use) : run(request, use)
}

/**
 * Calls use with the sessions of a request's sharding key, and replicates what it changes.
 * @template T
 * @param {Request | undefined} request
 * @param {(sessions: Sessions) => T} use
 * @returns {Promise<T>}
 */
async function run(request, use) {
  if (!request) throw new Error('a session is used outside of a request')
  if (keyOf(request) === undefined) return use(withoutKey(request))
  for (let attempt = 1; ; attempt++) {
    const state = await open(request)
    const result = useIn(state, use)
    try {
      await state.save()
      return result
    } catch (error) {
      if (attempt === attemptsMax || /** @type {any} */ (error).code !== 'conflict') throw error
    }
  }
}

/**
 * Calls use with the sessions in a state, and removes those that have expired.
 * @template T
 * @param {{value: any}} state
 * @param {(sessions: Sessions) => T} use
 */
function useIn(state, use) {
  /** @type {Sessions} */
  const sessions = Object.assign(Object.create(null), state.value[property]) // an id may be any text
  const result = use(sessions)
  for (const [id, { expires }] of Object.entries(sessions)) if (expires <= Date.now()) delete sessions[id]
  if (Object.keys(sessions).length > 0) state.value[property] = sessions
  else delete state.value[property]
  return result
}

/**
 * Returns no sessions: there is no key to which they could belong.
 * @param {Request} request
 * @returns {Sessions}
 */
function withoutKey(request) {
  if (request.headers['stead-cluster'] && !hasWarned) { // not a health check
    hasWarned = true
    process.emitWarning('requests without a sharding key have no sessions: found the cluster with --no-key sticky')
  }
  return Object.create(null)
}

/**
 * @template T
 * @param {T} value
 * @returns {T}
 */
function copyOf(value) { return JSON.parse(JSON.stringify(value)) }

module.exports = { SessionStore }
