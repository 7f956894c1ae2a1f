'use strict'
const { call } = require('./sidecar')

/** @typedef {{text: string, copy: number}} Stored */

/** What this process has of the state of one sharding key. It gets the state from the sidecar, and has changes replicated. */
class KeyState {
  used = 0
  isLost = false // changes could not be replicated: the next request gets another KeyState
  isUndone = false // it is lost because the service has given changes up
  isUnusable = false // JSON could not express the value when it was last compared
  isOpened = false // by a request

  /** The state as it is stored when all changes are. */
  text = ''
  #kept = '' // the text without what undo gives up
  /** @type {{isRecord: boolean, text: string} | undefined} what is to be sent */
  #unsent
  #isDirty = false // something has changed since the last call of save
  #change = 0 // how often something was sent since this process has got the state
  /** @type {Promise<void>} the last request that saves the state */
  #saving
  /** @type {Promise<void> | undefined} one that waits for #saving */
  #next

  /**
   * @param {string} key as in the header Stead-Key
   * @param {number} copy as in the header Stead-State
   * @param {Stored | Promise<Stored>} [stored] the state, if this process has asked for it already
   */
  constructor(key, copy, stored) {
    this.key = key
    this.copy = copy
    this.ready = this.#saving = this.#load(stored)
  }

  /** @param {Stored | Promise<Stored>} [stored] */
  async #load(stored) {
    const response = await (stored ?? call('GET', this.key, String(this.copy)))
    this.copy = Math.max(this.copy, response.copy)
    this.text = this.#kept = response.text
    try {
      if (this.text) this.read()
    } catch (error) {
      this.text = this.#kept = '' // as if nothing had changed: the stored state remains
      throw new Error(`cannot read the stored state of the key ${this.key}: ${/** @type {Error} */ (error).message}`, { cause: error })
    }
  }

  /** Sets the value to what the text says. */
  read() {}

  /**
   * Applies records that other nodes have appended to the stored state.
   * @param {string} text
   */
  extend(text) {
    this.text += text
    this.read()
  }

  /** Calls replace if the value has changed, unless replace or append were called at once. */
  compare() {}

  /**
   * Replaces the stored state with the next request that saves it.
   * @param {string} text
   */
  replace(text) {
    this.text = text
    this.#unsent = { isRecord: false, text }
    this.#isDirty = true
  }

  /**
   * Appends to the stored state with the next request that saves it.
   * @param {string} text
   */
  append(text) {
    this.text += text
    this.#unsent ??= { isRecord: true, text: '' }
    this.#unsent.text += text
    this.#isDirty = true
  }

  hasChanged() {
    this.compare()
    return this.#unsent !== undefined
  }

  /** Reports whether save has nothing to send, and no reason to fail. */
  isSaved() {
    try {
      return !this.isUndone && !this.hasChanged()
    } catch {
      return false
    }
  }

  /** Gives up what has changed since the last save or response. If there is any, the next request gets another object. */
  undo() {
    if (!this.isSaved() && (this.#isDirty || this.isUnusable)) this.isUndone = this.isLost = true
  }

  /**
   * Gets the last replicated state, after this one was undone. Without a sidecar, only this one has it.
   * @returns {Stored | Promise<Stored>}
   */
  reload() {
    if (!process.env.STEAD_SIDECAR) return { text: this.#kept, copy: this.copy }
    return call('GET', this.key, String(this.copy), '', { 'Stead-Undone': 'yes' })
  }

  /**
   * Begins to replicate changes, if there are any. Returns what the header Stead-State of a response must be that has seen them. Throws if
   * JSON cannot express the value.
   * @returns {string}
   */
  saveChanges() {
    this.#save().catch(() => {}) // the sidecar replaces the response by an error
    return `${this.copy}.${this.#change}`
  }

  /**
   * Replicates what has changed. The promise is resolved when all replicas have it. Changes that are made while others are being
   * replicated are sent together.
   * @returns {Promise<void>}
   */
  async save() {
    if (this.isUndone) throw undone()
    return this.#save()
  }

  #save() {
    if (this.hasChanged() && !this.#next) {
      this.#change++
      this.#next = this.#saving.then(() => {
        this.#saving = /** @type {Promise<void>} */ (this.#next)
        this.#next = undefined
        return this.#send()
      })
    }
    this.#isDirty = false
    this.#kept = this.text
    return this.#next ?? this.#saving
  }

  async #send() {
    if (this.isUndone) throw undone()
    const { isRecord, text } = /** @type {{isRecord: boolean, text: string}} */ (this.#unsent)
    this.#unsent = undefined
    try {
      await call(isRecord ? 'POST' : text ? 'PUT' : 'DELETE', this.key, `${this.copy}.${this.#change}`, text)
    } catch (error) {
      this.isLost = true
      throw error
    }
  }
}

/** Returns the error for a change that is given up with another one. As after a conflict, it can be made again in the next state. */
function undone() { return Object.assign(new Error('an earlier change of the state was undone'), { code: 'conflict' }) }

module.exports = { KeyState }
