'use strict'
// The header fields in the arguments of writeHead. They are an object, a list of pairs, or a list of names and values in turns.

/** @typedef {Record<string, string | number>} Fields */

/**
 * Returns the value of a field, from the arguments or from setHeader.
 * @param {import('node:http').ServerResponse} response
 * @param {any[]} args
 * @param {string} name in lower case
 */
function fieldOf(response, args, name) {
  return pairsOf(args).findLast(([other]) => isNamed(other, name))?.[1] ?? response.getHeader(name)
}

/**
 * Returns the arguments with further fields, which replace those of the same name.
 * @param {any[]} args
 * @param {Fields} fields
 */
function withFields(args, fields) {
  const own = Object.entries(fields)
  const others = pairsOf(args).filter(([name]) => !own.some(([ownName]) => isNamed(name, ownName.toLowerCase())))
  const pairs = [...others, ...own]
  const status = typeof args[1] === 'string' ? args.slice(0, 2) : args.slice(0, 1)
  return [...status, Array.isArray(givenIn(args)) ? pairs.flat() : Object.fromEntries(pairs)] // only a list can repeat a name
}

/** @param {any[]} args */
function givenIn(args) { return typeof args[1] === 'string' ? args[2] : args[2] ?? args[1] }

/**
 * @param {any[]} args
 * @returns {any[][]}
 */
function pairsOf(args) {
  const given = givenIn(args)
  if (!Array.isArray(given)) return Object.entries(given ?? {})
  if (Array.isArray(given[0])) return given
  return given.flatMap((name, i) => i % 2 === 0 ? [[name, given[i + 1]]] : [])
}

/**
 * @param {unknown} name
 * @param {string} lowerCase
 */
function isNamed(name, lowerCase) { return String(name).toLowerCase() === lowerCase }

module.exports = { fieldOf, withFields }
