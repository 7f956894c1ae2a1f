'use strict'
// Finds a sharding key in a JSON body.
const { Problem } = require('./problem')

const depthMax = 100

/** @param {string} fault */
const bad = (fault) => new Problem('bad_key', `the key cannot be read from the JSON in the body: ${fault}`)

/**
 * Returns the string or integer at a JSON pointer (RFC 6901), with one character for each byte, or undefined if there is none, or null. It throws
 * a Problem if two programs could find different values.
 * @param {Uint8Array} body
 * @param {string} pointer
 */
function findJSON(body, pointer) {
  let text
  try {
    text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(body)
    JSON.parse(text)
  } catch {
    throw bad('it is malformed, or not UTF-8')
  }
  const value = find(text, pointer.slice(1).split('/').map((token) => token.replaceAll('~1', '/').replaceAll('~0', '~')))
  if (value === undefined || value === 'null') return undefined
  if (value.startsWith('"')) return fromString(value)
  if (!/^-?\d+$/.test(value)) throw bad('the key is neither a string nor an integer')
  if (!Number.isSafeInteger(Number(value))) throw bad('the key is an integer beyond 2^53-1, which not all programs can read exactly; use a string')
  if (value === '-0') throw bad('the key is -0, which must be written as 0')
  return value
}

/** @param {string} quoted */
function fromString(quoted) {
  const key = JSON.parse(quoted)
  if (hasHalfCharacter(key)) throw bad('the key contains half of a surrogate pair')
  // eslint-disable-next-line no-control-regex
  if (/[\0-\x1f\x7f]/.test(key)) throw bad('the key contains a control byte')
  return Buffer.from(key).toString('latin1')
}

/** @param {string} text */
const hasHalfCharacter = (text) => /\p{Surrogate}/u.test(text)

/**
 * An object or array that contains the value at the pointer, or another one.
 * @typedef {object} Container
 * @property {boolean} isObject
 * @property {number} depth of the pointer's tokens that lead to it; -1: it is not on the path
 * @property {number} index of the current element
 * @property {boolean} isFound a member with the name in the pointer was there
 */

/**
 * Returns the text of the value at a pointer, of valid JSON.
 * @param {string} text
 * @param {string[]} pointer
 */
function find(text, pointer) {
  /** @type {Container[]} */
  const containers = []
  let found
  let next = 0 // the depth of the next value; -1: it is not on the path
  let isName = false // the next string is the name of a member
  for (const [token] of text.matchAll(/"[^"\\]*(?:\\[^][^"\\]*)*"|[{}[\],:]|[^\s"{}[\],:]+/g)) {
    const container = containers.at(-1)
    if (token === '}' || token === ']') {
      containers.pop()
      isName = false
    } else if (token === ',') {
      const within = /** @type {Container} */ (container)
      isName = within.isObject
      if (!isName) next = elementDepth(within, pointer)
    } else if (token === ':') {
      isName = false
    } else if (isName) {
      next = memberDepth(/** @type {Container} */ (container), token, pointer)
    } else {
      if (next === pointer.length) found = token
      if (token !== '{' && token !== '[') continue
      if (containers.length === depthMax) throw bad('it is nested too deep')
      const inner = { isObject: token === '{', depth: next < pointer.length ? next : -1, index: -1, isFound: false }
      containers.push(inner)
      isName = inner.isObject
      if (!isName) next = elementDepth(inner, pointer)
    }
  }
  return found
}

/**
 * Returns the depth of the next element of an array.
 * @param {Container} array
 * @param {string[]} pointer
 */
function elementDepth(array, pointer) {
  array.index++
  return array.depth >= 0 && pointer[array.depth] === String(array.index) ? array.depth + 1 : -1
}

/**
 * Returns the depth of the member with a name.
 * @param {Container} object
 * @param {string} quoted
 * @param {string[]} pointer
 */
function memberDepth(object, quoted, pointer) {
  if (object.depth < 0) return -1
  const name = JSON.parse(quoted), wanted = pointer[object.depth]
  if (hasHalfCharacter(name)) throw bad('a name contains half of a surrogate pair')
  if (name === wanted) {
    if (object.isFound) throw bad('a member in the path to the key is repeated')
    object.isFound = true
    return object.depth + 1
  }
  if (differsInCase(name, wanted)) throw bad('the name of a member differs only in case from one in the path to the key')
  return -1
}

/**
 * Some programs, such as Go's encoding/json, treat names as equal that differ only in case.
 * @param {string} name
 * @param {string} wanted
 */
function differsInCase(name, wanted) {
  return name.length === wanted.length && new RegExp(`^${wanted.replace(/[\\^$.*+?()[\]{}|/]/g, '\\$&')}$`, 'iu').test(name)
}

module.exports = { findJSON }
