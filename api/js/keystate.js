'use strict'
const { call } = require('./sidecar')

/** @typedef {{text: string, copy: number}} Stored */
/** @typedef {{isRecord: boolean, text: string, position: string, sent?: Promise<void>}} Change */

const sizeMax = 16 * 1024 * 1024 // bytes of a state that the sidecar accepts

/** The error for a state above the limit. */
class TooLarge extends RangeError {
  /** @param {number} size in bytes */
  constructor(size) {
    super(`a state has at most ${sizeMax} bytes, not ${size}`)
    this.size = size
  }
}

/** What this process has of the state of one sharding key. It gets the state from the sidecar, and has changes replicated. */
class KeyState {
  used = 0
  isLost = false // changes could not be replicated: the next request gets another KeyState
  isUndone = false // it is lost because the service has given changes up
  isUnusable = false // the value could not be stored when it was last compared
  isOpened = false // by a request
  /** @type {Promise<void> | undefined} resolved when the response to the last unsafe request begins */
  writing

  /** The state as it is stored when all changes are. */
  text = ''
  kept = '' // the text without what undo gives up
  /** @type {{isRecord: boolean, text: string} | undefined} what is to be sent */
  #unsent
  #isDirty = false // something has changed since the last call of save
  #change = 0 // how often something was sent since this process has got the state
  /** @type {Promise<void>} the last request that saves the state */
  #saving
  /** @type {Promise<void> | undefined} one that waits for #saving */
  #next
  /** @type {Change | undefined} the last change, if a response has taken it */
  #taken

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
    this.text = this.kept = response.text
    try {
      if (this.text) this.read()
    } catch (error) {
      this.text = this.kept = '' // as if nothing had changed: the stored state remains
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
   * Replaces the stored state with the next request that saves it. Throws if the text is too long.
   * @param {string} text
   */
  replace(text) {
    const size = Buffer.byteLength(text)
    if (size > sizeMax) throw new TooLarge(size)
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

  /** Reports whether save has nothing to send, and no reason to fail. */
  isSaved() {
    try {
      if (this.isUndone) return false
      this.compare()
      return !this.#unsent
    } catch {
      return false
    }
  }

  /** Gives up what has changed since the last save or response. If there is any, the next request gets another object. */
  undo() {
    if (!this.isSaved() && (this.#isDirty || this.isUnusable)) this.abandon()
  }

  /** Has the next request get the last replicated state. Nothing more of this one is stored. */
  abandon() { this.isUndone = this.isLost = true }

  /**
   * Gets the last replicated state, after this one was undone. Without a sidecar, only this one has it.
   * @returns {Stored | Promise<Stored>}
   */
  reload() {
    if (!process.env.STEAD_SIDECAR) return { text: this.kept, copy: this.copy }
    return call('GET', this.key, String(this.copy), '', { 'Stead-Undone': 'yes' })
  }

  /** The header Stead-State of a response that has seen the state as it was last saved. */
  get position() { return `${this.copy}.${this.#change}` }

  /** What position is after take or beginSave. */
  get nextPosition() { return this.#isNew ? `${this.copy}.${this.#change + 1}` : this.position }

  /** There is a change that has no number yet. */
  get #isNew() { return this.#unsent !== undefined && !this.#next }

  /** What take would return, if it may be called. */
  get takable() { return this.#isNew && !this.isLost ? this.#unsent : undefined }

  /** Returns what has changed, for a response that carries it to the sidecar. */
  take() {
    this.#change++
    this.#keep()
    this.#taken = this.#takeUnsent()
    return this.#taken
  }

  /**
   * Sends a change that a response has taken. Only so does this process learn that it is replicated. The sidecar stores it once.
   * @param {Change} change
   */
  resend(change) { return change.sent ??= this.#send(change) }

  /**
   * Replicates what has changed. The promise is resolved when all replicas have it.
   * @returns {Promise<void>}
   */
  async save() {
    if (this.isUndone) throw undone()
    this.compare()
    const saving = this.beginSave()
    await Promise.all([saving, this.#taken && this.resend(this.#taken)])
  }

  /** Replicates what compare has found. Changes that are made while others are being replicated are sent together. */
  beginSave() {
    if (this.#isNew) {
      this.#change++
      this.#taken = undefined
      this.#next = this.#saving.then(() => {
        this.#saving = /** @type {Promise<void>} */ (this.#next)
        this.#next = undefined
        return this.#send(this.#takeUnsent())
      })
    }
    this.#keep()
    return this.sending
  }

  /** Resolved when the sidecar has confirmed the changes that this process has begun to send it in requests. */
  get sending() { return this.#next ?? this.#saving }

  #keep() {
    this.#isDirty = false
    this.kept = this.text
  }

  #takeUnsent() {
    const change = /** @type {Change} */ ({ ...this.#unsent, position: this.position })
    this.#unsent = undefined
    return change
  }

  /** @param {Change} change */
  async #send({ isRecord, text, position }) {
    if (this.isUndone) throw undone()
    try {
      await call(isRecord ? 'POST' : text ? 'PUT' : 'DELETE', this.key, position, text)
    } catch (error) {
      this.isLost = true
      throw error
    }
  }
}

/** Returns the error for a change that is given up with another one. As after a conflict, it can be made again in the next state. */
function undone() { return Object.assign(new Error('an earlier change of the state was undone'), { code: 'conflict' }) }

module.exports = { KeyState, TooLarge, sizeMax }
