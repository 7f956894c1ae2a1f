'use strict'
const { KeyState } = require('./keystate')

/** A state that is stored as a whole: any value that JSON can express. */
class State extends KeyState {
  /** @type {any} */
  value = {}

  read() { this.value = JSON.parse(this.text) }

  compare() {
    this.isUnusable = true // if this throws
    const json = JSON.stringify(this.value) ?? ''
    this.isUnusable = false
    const text = json === '{}' ? '' : json
    if (text !== this.text) this.replace(text)
  }
}

module.exports = { State }
