'use strict'
const { EventEmitter } = require('node:events')
const { setTimeout: sleep } = require('node:timers/promises')
const { RefusedRing } = require('./keyrules')
const { UnknownService } = require('./members')
const { RingFile } = require('./ringfile')
const { warn } = require('./warnings')

/** @typedef {InstanceType<typeof import('./ring').Ring>} Ring */
/** @typedef {InstanceType<typeof import('./members').Members>} Members */

// milliseconds
const firstWait = 2000
const retryDelayMin = 50
const retryDelayMax = 2000
const pollPauseMin = 50
const pollPausePerSlot = 1 / 128
const checkInterval = 1000 // between two questions to other members, while requests wait for a newer ring

/** Follows the ring. It emits ring when there is a new one. */
class Follower extends EventEmitter {
  /** @type {Ring | undefined} */
  ring
  /** Why there is no new ring. */
  failure = ''
  #closed = new AbortController()
  #isStarted = false
  #isChecking = false
  #waiting = 0 // requests that wait for a newer ring
  #poll = new AbortController()
  /** @type {AbortController | undefined} ends the pause between two polls */
  #pause
  /** @type {Promise<void> | undefined} */
  #watching

  /**
   * @param {Members} members
   * @param {string} [dataDir] for the last ring; undefined: it is not saved
   */
  constructor(members, dataDir) {
    super()
    this.setMaxListeners(0) // each request that waits has one
    this.members = members
    this.file = dataDir ? new RingFile(dataDir) : undefined
  }

  /** Returns when the control plane has responded, or has not for 2 s. It throws if its ring must not be used, or it lacks the service. */
  async start() {
    this.ring = await this.file?.load()
    const started = new AbortController()
    /** @type {Promise<void>} */
    const contact = new Promise((resolve, reject) => {
      this.#watching = this.#watch(resolve, reject)
    })
    try {
      await Promise.race([contact, sleep(firstWait, undefined, { signal: started.signal })])
      this.#isStarted = true
    } catch (error) {
      await this.close()
      throw error
    } finally {
      started.abort()
    }
    if (!this.ring) warn(`there is no ring yet: ${this.failure || 'no member has responded'}`)
  }

  async close() {
    this.#closed.abort()
    this.#poll.abort()
    this.hurry()
    await this.#watching
    await this.file?.close()
    await this.members.list.close()
  }

  /**
   * @param {() => void} onContact called when a member has responded
   * @param {(error: Error) => void} onRefused called when a ring is refused
   */
  async #watch(onContact, onRefused) {
    const { signal } = this.#closed
    await this.members.resume()
    let isFirst = true
    for (let failures = 0; !signal.aborted;) {
      try {
        this.#poll = new AbortController()
        const ring = await this.members.poll(isFirst ? undefined : this.ring, this.#poll.signal)
        if (ring) await this.#accept(ring, isFirst)
        if (ring) this.members.learn(ring.cluster)
        isFirst = false
        failures = 0
        onContact()
        if (!this.#waiting && !signal.aborted) await this.#pauseAfter(ring)
      } catch (error) {
        if (signal.aborted) return
        this.failure = `member ${this.members.current}: ${/** @type {Error} */ (error).message}`
        if (error instanceof RefusedRing) {
          if (this.#isStarted) warn(`${this.ring ? 'requests are routed by an old ring' : 'there is no ring'}: ${error.message}`)
          onRefused(error)
        }
        if (error instanceof UnknownService && !this.ring) onRefused(error) // with a saved ring, the members may wait for a restore
        this.members.skip()
        const delay = Math.random() * Math.min(retryDelayMax, retryDelayMin * 2 ** failures++)
        await sleep(delay, undefined, { ref: false, signal }).catch(() => {})
      }
    }
  }

  /**
   * Waits before the next poll. While slots move there are many rings a second, and the digest of each costs as much as its table is
   * large. Meanwhile, nodes redirect the requests for slots that have moved.
   * @param {Ring | undefined} ring undefined: the poll has ended without a new one
   */
  async #pauseAfter(ring) {
    const slots = ring ? 2 ** ring.settings.slot_bits : 0
    const pause = Math.max(pollPauseMin, slots * pollPausePerSlot)
    this.#pause = new AbortController()
    await sleep(pause, undefined, { ref: false, signal: this.#pause.signal }).catch(() => {})
  }

  /** Polls at once, because a request has failed by the current ring. */
  hurry() { this.#pause?.abort() }

  /**
   * Uses a ring if it is newer and of the same cluster.
   * @param {Ring} ring
   * @param {boolean} isFirst the control plane may still have the ring that was saved
   */
  async #accept(ring, isFirst) {
    this.members.checkService(ring)
    const current = this.ring
    const own = current && !current.isEmpty ? current.cluster : undefined // a cluster without nodes can be replaced by another one
    if (own && own !== ring.cluster) {
      const text = `the control plane is cluster ${ring.cluster}, not ${own}`
      throw !ring.isEmpty && this.members.mostAreOutside(own) ? new RefusedRing(`${text}: correct members, or use another dataDir to join that cluster`) : new Error(text)
    }
    if (current?.cluster === ring.cluster && !ring.isNewerThan(current)) {
      if (isFirst || ring.version === current.version) return
      throw new Error('the member has no newer ring')
    }
    if (!own && !await this.members.mostAgree(ring.cluster)) throw new Error('the members belong to different clusters, and no cluster has most of them')
    this.ring = ring
    this.file?.save(ring)
    this.emit('ring', ring)
  }

  /** Asks another member for a newer ring, because a request could not be delivered by the current one. */
  async #check() {
    if (this.#isChecking || !this.ring) return
    this.#isChecking = true
    const poll = this.#poll
    try {
      const ring = await this.members.check(this.ring, this.#closed.signal)
      if (ring) await this.#accept(ring, true)
      await sleep(checkInterval, undefined, { ref: false, signal: this.#closed.signal })
      if (ring) poll.abort(new Error('the member has an older ring than another one')) // unless it has responded
    } catch {
      // the poll continues
    }
    this.#isChecking = false
  }

  /**
   * Waits until there is a newer ring, at most for a time.
   * @param {Ring | undefined} ring
   * @param {number} limit ms
   * @param {AbortSignal | null} [signal]
   * @returns {Promise<void>}
   */
  newer(ring, limit, signal) {
    return new Promise((resolve, reject) => {
      this.#waiting++
      this.hurry()
      const done = () => {
        this.#waiting--
        clearTimeout(timer)
        this.off('ring', done)
        signal?.removeEventListener('abort', done)
        if (signal?.aborted) reject(signal.reason)
        else resolve()
      }
      const timer = setTimeout(done, limit)
      this.once('ring', done)
      signal?.addEventListener('abort', done)
      if (this.ring !== ring || signal?.aborted) done()
      else this.#check()
    })
  }
}

module.exports = { Follower }
