'use strict'
// The JSON form of values and records.
const { check, convertible, exact } = require('./flaws')

/**
 * Returns a state as JSON, or undefined if it is undefined. Throws if JSON would not give it back as it is.
 * @param {unknown} value
 * @returns {string | undefined}
 */
function stringifyExactly(value) {
  check('state', value, exact)
  return JSON.stringify(value)
}

/**
 * Returns a value as JSON, with which the caller continues. Throws if JSON would lose a part of it.
 * @param {string} label what the value is, for the error
 * @param {unknown} value
 */
function stringifyConverted(label, value) {
  check(label, value, convertible)
  const text = JSON.stringify(value)
  if (text === undefined) throw new TypeError(`JSON cannot express the value: ${label} is undefined; use null`)
  return text
}

/**
 * Parses JSON, and freezes all objects and arrays in it.
 * @param {string} text
 */
function parseFrozen(text) {
  const value = JSON.parse(text)
  const left = [value]
  while (left.length > 0) {
    const part = Object.freeze(left.pop())
    if (typeof part !== 'object' || !part) continue
    for (const member of Object.values(part)) if (typeof member === 'object') left.push(member)
  }
  return value
}

module.exports = { parseFrozen, stringifyConverted, stringifyExactly }
