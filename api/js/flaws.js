'use strict'
// Finds the parts of a value that JSON would not give back.
//
// These pass, because programs can hardly tell the difference: a property that is undefined comes back absent, -0 as 0, and an object
// without a prototype as an ordinary one. An object that is in two places comes back as two equal ones.

/** @typedef {string | number | symbol} Name */
/** @typedef {{value?: any, name: Name, depth: number, flaw?: string}} Part */
/** @typedef {(name: Name, value: unknown, flaw?: string) => void} Add takes a member of an object */
/** @typedef {(value: any, add: Add) => string | undefined} Rule returns the flaw of a value itself, or else adds its members */

const pathMax = 200 // characters in a message

/** @type {Record<string, string>} by the name of a class */
const remedies = {
  Set: 'store an array, such as [...set]',
  Map: 'store an object, such as Object.fromEntries(map)',
  Date: 'store date.getTime() or date.toISOString()',
  Buffer: "store buffer.toString('base64')",
}

/**
 * Throws a TypeError that names a flaw of a value, its path and the remedy.
 * @param {string} label begins the path
 * @param {unknown} value
 * @param {Rule} rule
 */
function check(label, value, rule) {
  const left = /** @type {Part[]} */ ([{ value, name: label, depth: 0 }]) // not recursive, because JSON.stringify takes any depth
  const trail = /** @type {Part[]} */ ([]) // up to depth, the parts that lead to the present one
  let depth = 0
  /** @type {Add} */
  const add = (name, value, flaw) => { if (flaw || !isScalar(value)) left.push({ value, name, depth: depth + 1, flaw }) }
  for (let part = left.pop(); part; part = left.pop()) {
    depth = part.depth
    trail[depth] = part
    const flaw = part.flaw ?? rule(part.value, add)
    if (flaw) throw refusal(trail.slice(0, depth + 1), flaw)
    const isInCycle = depth > 0 && part.value === trail[depth >> 1].value // Floyd's test: one comparison for each part
    if (isInCycle) throw refusal(untilRepeated(trail), 'refers to an object that contains it; store an id instead')
  }
}

/** @param {unknown} value */
function isScalar(value) { return typeof value === 'string' || typeof value === 'boolean' || value === null || Number.isFinite(value) }

/**
 * The rule for a value that the program keeps using. It must be what JSON gives back.
 * @type {Rule}
 */
function exact(value, add) {
  if (typeof value !== 'object' || !value) return flawOfPrimitive(value)
  if (!isPlain(value)) return flawOfInstance(value)
  if (Array.isArray(value)) return addElements(value, add)
  for (const name of Object.getOwnPropertyNames(value)) {
    const property = /** @type {PropertyDescriptor} */ (Object.getOwnPropertyDescriptor(value, name))
    if (property.get || property.set) add(name, undefined, 'is a getter or a setter; compute it outside of the state')
    else if (!property.enumerable) add(name, undefined, 'is not enumerable; make it an ordinary property, or keep it outside of the state')
    else if (property.value !== undefined) add(name, property.value)
  }
  for (const symbol of Object.getOwnPropertySymbols(value)) add(symbol, undefined, 'has a symbol as its name; use a string')
  return undefined
}

/**
 * The rule for a value that every node, also this one, reads from its JSON. JSON may convert it, as with a Date, but must not empty it.
 * @type {Rule}
 */
function convertible(given, add) {
  const value = typeof given?.toJSON === 'function' ? given.toJSON() : given
  if (typeof value !== 'object' || !value) return flawOfPrimitive(value)
  const hasOnlyProperties = Array.isArray(value) || Object.prototype.toString.call(value) === '[object Object]'
  if (!hasOnlyProperties) return flawOfInstance(value)
  for (const name of Array.isArray(value) ? value.keys() : Object.keys(value)) add(name, value[name])
  return undefined
}

/** @param {unknown} value */
function flawOfPrimitive(value) {
  if (value === undefined || isScalar(value)) return undefined
  if (typeof value === 'number') return `is ${value}; store null or a finite number`
  return `is a ${typeof value}; ${typeof value === 'function' ? 'keep it outside of the state' : 'store a string'}`
}

/** @param {object} value */
function flawOfInstance(value) {
  const name = value.constructor?.name
  if (!name || name === 'Object') return 'inherits from another object; store a plain object'
  return `is an instance of ${name}; ${remedies[name] ?? 'store its data in plain objects and arrays'}`
}

/**
 * Reports whether an object or an array inherits nothing of its own. It may come from another realm, as under Jest.
 * @param {object} value
 */
function isPlain(value) {
  const prototype = Object.getPrototypeOf(value)
  if (prototype === Object.prototype) return true
  if (Array.isArray(value)) return Array.isArray(prototype) // Array.prototype is an array, and that of a subclass is not
  if (prototype === null) return true
  return Object.getPrototypeOf(prototype) === null && Object.keys(prototype).length === 0
}

/**
 * @param {unknown[]} array
 * @param {Add} add
 */
function addElements(array, add) {
  for (let i = 0; i < array.length; i++) {
    if (array[i] !== undefined) {
      add(i, array[i])
      continue
    }
    add(i, undefined, `is ${i in array ? 'undefined' : 'a hole in its array'}; store null, or remove it with splice`)
    return undefined
  }
  const hasProperties = Object.values(array).length > array.length // Object.keys would make a string of each index
  if (hasProperties) add(Object.keys(array)[array.length], undefined, 'is a named property of an array; use an object, or store [...array]')
  return undefined
}

/**
 * Returns the parts up to the first one that refers to an earlier one.
 * @param {Part[]} trail
 */
function untilRepeated(trail) {
  const seen = new Set()
  const last = trail.findIndex(({ value }) => seen.size === seen.add(value).size)
  return trail.slice(0, last + 1)
}

/**
 * @param {Part[]} trail
 * @param {string} flaw
 */
function refusal([root, ...parts], flaw) {
  const path = String(root.name) + parts.map(({ name }) => stepTo(name)).join('')
  const shown = path.length > pathMax ? `${path.slice(0, pathMax)}…` : path
  return new TypeError(`JSON cannot express the value: ${shown} ${flaw}`)
}

/** @param {Name} name */
function stepTo(name) {
  if (typeof name !== 'string') return `[${String(name)}]`
  return /^[a-z_$][\w$]*$/i.test(name) ? `.${name}` : `[${JSON.stringify(name)}]`
}

module.exports = { check, convertible, exact }
