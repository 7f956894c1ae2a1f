'use strict'
// Views of a value through which it cannot be changed. They cost only as much as is read through them.

/** @type {WeakMap<object, object>} by the object that they show */
const views = new WeakMap()

/** @returns {never} */
function refuse() { throw new TypeError('check must not change the value: leave that to apply') }

/** @type {ProxyHandler<any>} */
const handler = {
  get: (target, name) => Object.isFrozen(target) ? target[name] : readOnly(target[name]), // a proxy must not replace frozen properties
  set: refuse, defineProperty: refuse, deleteProperty: refuse, setPrototypeOf: refuse, preventExtensions: refuse,
}

/**
 * Returns a view of an array or a plain object. Others, such as a Date, are returned as they are: their methods refuse a proxy.
 * @param {any} value
 */
function readOnly(value) {
  if (typeof value !== 'object' || !value) return value
  const isPlain = Array.isArray(value) || [Object.prototype, null].includes(Object.getPrototypeOf(value))
  if (!isPlain) return value
  if (!views.has(value)) views.set(value, new Proxy(value, handler))
  return views.get(value)
}

module.exports = { readOnly }
