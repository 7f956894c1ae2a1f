'use strict'
const { parseFrozen, stringifyExactly } = require('./json')
const { KeyState } = require('./keystate')

/** A state that is stored as a whole: any value that JSON gives back as it is. */
class State extends KeyState {
  /** @type {any} */
  value = {}
  /** @type {{text: string, value: any} | undefined} the last result of frozen */
  #frozen

  read() { this.value = JSON.parse(this.text) }

  compare() {
    this.isUnusable = true // if this throws
    const json = stringifyExactly(this.value) ?? ''
    const text = json === '{}' ? '' : json
    if (text !== this.text) {
      this.replace(text)
      this.#frozen = undefined
    }
    this.isUnusable = false
  }

  /**
   * Returns the value that a text of this state has, as a copy that cannot change. Readers share it.
   * @param {string} text
   */
  frozen(text) {
    if (this.#frozen?.text !== text) this.#frozen = { text, value: parseFrozen(text || '{}') }
    return this.#frozen.value
  }
}

module.exports = { State }
