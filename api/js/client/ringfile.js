'use strict'
const fs = require('node:fs/promises')
const { join } = require('node:path')
const { setTimeout: sleep } = require('node:timers/promises')
const { replaceFile } = require('./replacefile')
const { decodeRing } = require('./ring')
const { warn } = require('./warnings')

/** @typedef {InstanceType<typeof import('./ring').Ring>} Ring */

const saveInterval = 1000 // ms; while slots move there are many rings per second

/** The last ring on disk, in the format of a proxy. */
class RingFile {
  /** @type {Ring | undefined} */
  #unsaved
  /** @type {Promise<void> | undefined} */
  #saving
  #closed = new AbortController()

  /** @param {string} directory */
  constructor(directory) {
    this.path = join(directory, 'ring')
  }

  /** Returns the saved ring, or undefined if there is none that can be used. */
  async load() {
    try {
      return decodeRing(await fs.readFile(this.path))
    } catch (error) {
      const { code, message } = /** @type {NodeJS.ErrnoException} */ (error)
      if (code !== 'ENOENT') warn(`ignoring the ring in ${this.path}: ${message}`)
      return undefined
    }
  }

  /**
   * Saves a ring soon.
   * @param {Ring} ring
   */
  save(ring) {
    this.#unsaved = ring
    this.#saving ??= this.#saveAll().finally(() => { this.#saving = undefined })
  }

  async #saveAll() {
    while (this.#unsaved) {
      const ring = this.#unsaved
      this.#unsaved = undefined
      await replaceFile(this.path, ring.encode()).catch((error) => warn(`cannot save the ring in ${this.path}: ${error.message}`))
      await sleep(saveInterval, undefined, { ref: false, signal: this.#closed.signal }).catch(() => {})
    }
  }

  /** Returns when the last ring is saved. */
  async close() {
    this.#closed.abort()
    await this.#saving
  }
}

module.exports = { RingFile }
