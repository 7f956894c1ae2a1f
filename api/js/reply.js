'use strict'
// Every response says which change of the state it has seen, and the sidecar holds it back until that is replicated. The response to a
// write has the change in front of its body. Other changes reach the sidecar in requests of their own.
const { crc32 } = require('node:zlib')
const { fieldOf, withFields } = require('./fields')
const { TooLarge } = require('./keystate')

/** @typedef {import('node:http').ServerResponse} Response */
/** @typedef {import('./fields').Fields} Fields */
/** @typedef {InstanceType<typeof import('./keystate').KeyState>} KeyState */

const safeMethods = new Set(['GET', 'HEAD', 'OPTIONS', 'TRACE'])

// Fields for which the sidecar sends an error instead of the response.
const outdated = { 'Stead-State': '0' }
const unusable = { 'Stead-State': 'a value without a JSON form (see the log of the service)' }

/** A response, and what its request does with the state of its key. */
class Reply {
  hasRead = false // the request has called read
  hasValue = false // it has got the value, which it can change
  /** @type {KeyState | undefined} what it has opened */
  #state
  #hasFailed = false // its handler has thrown, or passed on an error
  #hasLostChange = false // the state that it has opened before was replaced, with changes that are not stored
  #isInnermost
  #methods // of the response, from before it was watched
  /** @type {(() => void) | undefined} lets readers go on that wait for this request */
  #endTurn

  #position = '' // that the head names
  #missing = Infinity // bytes of the body, until the client has the whole response
  #isSending = false // a method is running that sends the head
  /** @type {number | undefined} the length of the body, if end gets all of it */
  #wholeLength
  /** @type {Buffer | undefined} the change that the head announces, until it is written */
  #prefix

  /**
   * @param {Response} response
   * @param {boolean} isInnermost no middleware, such as for compression, changes what the response's present methods get
   */
  constructor(response, isInnermost) {
    const { writeHead, flushHeaders, write, end } = response
    this.response = response
    this.#isInnermost = isInnermost
    this.#methods = { writeHead, flushHeaders, write, end }
  }

  get isSafe() { return safeMethods.has(this.response.req.method ?? '') }

  /** The request may have changed the state. It can do so by a reference from an earlier request, unless it says that it reads. */
  get #mayChange() { return this.hasValue || !this.hasRead }

  get #isBehindSidecar() { return Boolean(process.env.STEAD_SIDECAR) && 'stead-state' in this.response.req.headers }

  /**
   * Notes that the request has opened a state.
   * @param {KeyState} state
   */
  attach(state) {
    const isReplaced = this.#state && this.#state !== state
    if (isReplaced && this.hasValue && !this.#state?.isSaved()) this.#hasLostChange = true
    this.#state = state
    if (this.isSafe || this.#endTurn || this.response.headersSent || this.response.destroyed) return
    state.writing = new Promise((resolve) => { this.#endTurn = resolve })
    this.response.once('close', () => this.#close())
  }

  /** Notes that the handler has failed. What it has changed is undone, unless a later response acknowledges it. */
  fail() {
    this.#hasFailed = true
    if (this.response.headersSent && this.#mayChange) this.#state?.undo()
  }

  /** Undoes a write whose response has not reached the sidecar. */
  #close() {
    if (this.#prefix) this.#state?.abandon()
    else if (!this.response.headersSent && this.#isBehindSidecar) this.#state?.undo()
    this.#endTurn?.()
  }

  /** @param {any[]} args */
  writeHead(args) {
    const state = this.#state
    if (!state || this.response.headersSent) return this.#call('writeHead', args)
    const isError = args[0] >= 400
    const mustUndo = this.#hasLostChange || this.#hasFailed && isError
    try {
      if (this.#mayChange && mustUndo) state.undo()
      if (this.#mayChange && !state.isUndone) state.compare()
    } catch (error) {
      return this.#writeRefusal(state, args, /** @type {Error} */ (error))
    }
    const isUndone = state.isUndone || this.#hasLostChange
    if (isUndone) return this.#writeUndone(args, isError ? { 'Stead-Undone': 'yes' } : outdated) // a success would be false
    if (this.#mayChange) return this.#writeChange(state, args)
    return this.#writeWith(args, { 'Stead-State': state.position })
  }

  /**
   * Undoes a value that cannot be stored, and has the sidecar tell the client why.
   * @param {KeyState} state
   * @param {any[]} args
   * @param {Error} error
   */
  #writeRefusal(state, args, error) {
    process.emitWarning(`a change of the key ${state.key} is undone: ${error.message}`)
    state.abandon()
    const failure = [500, 'Internal Server Error', ...args.slice(1).filter((arg) => typeof arg !== 'string')]
    return this.#writeUndone(failure, error instanceof TooLarge ? { 'Stead-State-Length': error.size } : unusable)
  }

  /**
   * @param {any[]} args
   * @param {Fields} fields
   */
  #writeUndone(args, fields) {
    this.#state = undefined
    return this.#writeWith(args, fields)
  }

  /**
   * Writes the head, and begins to replicate what has changed. If Node.js refuses the head, the change can still be undone.
   * @param {KeyState} state
   * @param {any[]} args
   */
  #writeChange(state, args) {
    const length = this.#lengthIn(args)
    const change = this.#canCarry(args[0]) ? state.takable : undefined
    const prefix = change && Buffer.from(change.text)
    /** @type {Fields} */
    const fields = { 'Stead-State': state.nextPosition }
    if (prefix) {
      fields[change.isRecord ? 'Stead-Record-Length' : 'Stead-State-Length'] = prefix.length
      fields['Stead-State-Checksum'] = crc32(prefix)
      if (length !== undefined) fields['Content-Length'] = prefix.length + length
    }
    this.#writeWith(args, fields)
    this.#missing = length ?? Infinity
    this.#position = state.nextPosition
    if (prefix) this.#carry(state, prefix)
    else state.beginSave().catch(() => {}) // the sidecar replaces the response by an error
    return this.response
  }

  /**
   * Returns the length of the body, if the head will have one.
   * @param {any[]} args
   */
  #lengthIn(args) {
    const field = (/** @type {string} */ name) => fieldOf(this.response, args, name)
    const length = field('content-length')
    if (length !== undefined) return Number(length)
    return field('transfer-encoding') || field('trailer') ? undefined : this.#wholeLength
  }

  /**
   * Reports whether the body can begin with a change. The sidecar may give a safe request up at any time, without reading its response.
   * @param {number} status
   */
  #canCarry(status) {
    const hasBody = status >= 200 && ![204, 304].includes(Number(status))
    const isOpen = !this.response.destroyed && !this.response.writableCorked
    return hasBody && isOpen && this.#isInnermost && !this.isSafe && this.#isBehindSidecar
  }

  /**
   * @param {KeyState} state
   * @param {Buffer} prefix
   */
  #carry(state, prefix) {
    const change = state.take()
    this.#prefix = prefix
    if (this.#isSending) return this.#writePrefix()
    // Node.js sends the head only with the body. Later changes of the key must not wait for that.
    setImmediate(() => { if (this.#prefix && !this.response.destroyed) state.resend(change).catch(() => {}) })
  }

  /**
   * @param {any[]} args
   * @param {Fields} fields
   */
  #writeWith(args, fields) {
    try {
      this.#call('writeHead', withFields(args, fields))
    } catch (error) {
      for (const name in fields) this.response.removeHeader(name)
      throw error
    }
    this.#endTurn?.()
    return this.response
  }

  #writePrefix() {
    const prefix = this.#prefix, state = this.#state
    this.#prefix = undefined
    if (prefix?.length) this.#call('write', [prefix, (/** @type {unknown} */ error) => { if (error) state?.abandon() }])
  }

  flushHeaders() { this.#send('flushHeaders', []) }

  /** @param {any[]} args */
  write(args) {
    const hasBegun = this.response.headersSent
    const length = this.#state ? lengthOf(args) : 0
    if (hasBegun && length >= this.#missing) this.#holdBack()
    const hasRoom = this.#send('write', args)
    this.#missing -= length
    return hasRoom
  }

  /** @param {any[]} args */
  end(args) {
    const saving = this.response.headersSent ? this.#holdBack() : undefined
    if (saving) {
      saving.then(() => this.#send('end', args)).catch((error) => this.response.destroy(error))
      return this.response
    }
    this.#wholeLength = this.#state && lengthOf(args)
    return this.#send('end', args)
  }

  /** Keeps the rest of the response from the client until changes since the head are replicated. Returns nothing if there are none. */
  #holdBack() {
    const state = this.#state
    if (!state || !this.#mayChange) return undefined
    if (state.isSaved() && state.position === this.#position) return undefined
    this.response.cork()
    return state.save().then(() => this.response.uncork(), (error) => { this.response.destroy(error) })
  }

  /**
   * Calls a method that sends the head, if it is not sent yet.
   * @param {'flushHeaders' | 'write' | 'end'} name
   * @param {any[]} args
   */
  #send(name, args) {
    this.#writePrefix()
    this.#isSending = true
    try {
      return this.#call(name, args)
    } finally {
      this.#isSending = false
      this.#wholeLength = undefined
    }
  }

  /**
   * @param {'writeHead' | 'flushHeaders' | 'write' | 'end'} name
   * @param {any[]} args
   */
  #call(name, args) { return Reflect.apply(this.#methods[name], this.response, args) }
}

/**
 * Returns how many bytes the arguments of write or end have.
 * @param {any[]} args
 */
function lengthOf([chunk, encoding]) {
  if (typeof chunk === 'string') return Buffer.byteLength(chunk, typeof encoding === 'string' ? /** @type {BufferEncoding} */ (encoding) : 'utf8')
  return chunk?.byteLength ?? 0
}

module.exports = { Reply }
