'use strict'
// The JSON form of values and records.

/**
 * Returns a value as JSON, or undefined if JSON leaves it out. Throws if JSON cannot express it.
 * @param {unknown} value
 * @returns {string | undefined}
 */
function stringify(value) {
  const text = JSON.stringify(value)
  if (text?.includes('null')) checkNumbers(value) // a replacer would make stringify several times slower
  return text
}

/**
 * Throws if a value has a number for which JSON.stringify writes null.
 * @param {unknown} value without cycles
 */
function checkNumbers(value) {
  const left = /** @type {any[]} */ ([value])
  while (left.length > 0) {
    const next = left.pop()
    const part = typeof next?.toJSON === 'function' ? next.toJSON() : next
    if (typeof part === 'number' && !Number.isFinite(part)) throw new TypeError(`JSON cannot express ${part}`)
    if (typeof part !== 'object' || !part) continue
    for (const member of Array.isArray(part) ? part : Object.values(part)) {
      if (typeof member === 'object' || typeof member === 'number') left.push(member)
    }
  }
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

module.exports = { parseFrozen, stringify }
