'use strict'
// States that change by records. Stored are a line of JSON for the value, and one for each record since.
const { types } = require('node:util')
const { stringifyConverted, stringifyExactly } = require('./json')
const { KeyState, sizeMax } = require('./keystate')
const { readOnly } = require('./readonly')
const { addType } = require('./replica')
const { open } = require('./requests')

const recordsMin = 64 * 1024 // bytes of records that are kept however small the value is

/**
 * Returns the states of a service that change by records.
 * @param {(value: any, record: any) => void} apply
 * @param {object} [initial]
 * @param {{check?: (value: any, record: any) => void}} [options]
 */
function records(apply, initial = {}, { check } = {}) {
  checkFunction('apply', apply)
  if (check !== undefined) checkFunction('check', check)
  const initialText = valueToJSON(initial)

  /** A state to which records are added. */
  class RecordState extends KeyState {
    #value = JSON.parse(initialText)
    #size = 0 // bytes of the text
    #sizeMax = recordsMin // a longer text is replaced by the value alone

    get value() { return this.#value }

    set value(value) {
      this.#replace(valueToJSON(value))
      this.read()
    }

    /**
     * Applies a record to the value, and has it replicated. If that fails here, the value remains as it was.
     * @param {any} record
     */
    add(record) {
      const line = `\n${stringifyConverted('record', record)}`
      const verdict = /** @type {unknown} */ (check?.(readOnly(this.#value), JSON.parse(line)))
      if (verdict === false) throw new TypeError('check has returned false: it must throw to refuse a record')
      try {
        apply(this.#value, JSON.parse(line)) // what the record is on other nodes
        this.#size += Buffer.byteLength(line)
        if (this.#size > this.#sizeMax) this.#compact(line)
        else this.append(line)
      } catch (error) {
        this.read()
        throw error
      }
    }

    /**
     * Replaces the records by the value. While JSON cannot express the value, the records still can, up to the limit of a state.
     * @param {string} line the last record, which the text lacks
     */
    #compact(line) {
      try {
        this.#replace(/** @type {string} */ (stringifyExactly(this.#value)))
      } catch (error) {
        if (this.#size > sizeMax) throw error
        process.emitWarning(`the records of the key ${this.key} grow until they are refused: ${/** @type {Error} */ (error).message}`)
        this.#sizeMax = Math.min(2 * this.#size, sizeMax)
        this.append(line)
      }
    }

    /** @param {string} text */
    #replace(text) {
      this.replace(text === initialText ? '' : text)
      this.#measure(this.text)
    }

    read() {
      const [value, ...lines] = this.text.split('\n')
      this.#value = JSON.parse(value || initialText)
      this.#apply(lines)
      this.#measure(value)
    }

    /** @param {string} text */
    extend(text) {
      this.text += text
      this.#size += Buffer.byteLength(text)
      this.#apply(text.split('\n'))
    }

    /** @param {string[]} lines */
    #apply(lines) {
      for (const line of lines) if (line) apply(this.#value, JSON.parse(line))
    }

    /** @param {string} value the text's first line */
    #measure(value) {
      const size = Buffer.byteLength(value)
      this.#size = Buffer.byteLength(this.text)
      this.#sizeMax = Math.min(size + Math.max(size, recordsMin), sizeMax)
    }
  }

  addType(RecordState)
  return {
    /** @param {import('node:http').IncomingMessage} request */
    open: (request) => open(request, RecordState),
  }
}

/**
 * @param {string} name
 * @param {unknown} given
 */
function checkFunction(name, given) {
  if (typeof given !== 'function' || types.isAsyncFunction(given)) throw new TypeError(`${name} must be a function, and not async`)
}

/** @param {object} value */
function valueToJSON(value) {
  if (typeof value !== 'object' || !value) throw new TypeError('the value must be an object or an array, so that apply can change it')
  return stringifyConverted('state', value)
}

module.exports = { records }
