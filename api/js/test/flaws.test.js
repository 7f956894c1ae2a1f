'use strict'
// A state is refused unless JSON gives it back as it was.
const assert = require('node:assert/strict')
const querystring = require('node:querystring')
const { test } = require('node:test')
const { runInNewContext } = require('node:vm')
const { stringifyConverted, stringifyExactly } = require('../json')

class Player { name = 'ann' }
class Hand extends Array {}

test('a value that would change is refused, with its path and the remedy', () => {
  const f = (/** @type {unknown} */ part, /** @type {string} */ want) => {
    const isWanted = (/** @type {Error} */ error) => error instanceof TypeError && error.message.includes(`: state["a room"].all[1]${want}`)
    assert.throws(() => stringifyExactly({ n: 1, 'a room': { all: [{}, part] } }), isWanted, want)
  }
  f(new Set(), ' is an instance of Set; store an array')
  f(new Map(), ' is an instance of Map; store an object')
  f(new Date(), ' is an instance of Date; store date.getTime()')
  f(Buffer.from('a'), ' is an instance of Buffer')
  for (const part of [new Player(), new Hand(), /a/, new Error(), new Uint8Array(1), Object(1), new URL('http://a')]) f(part, ' is an instance of')
  f(Object.create({ inherited: 1 }), ' inherits from another object')
  f(NaN, ' is NaN')
  f(-Infinity, ' is -Infinity')
  f(1n, ' is a bigint')
  f(Symbol('a'), ' is a symbol')
  f(undefined, ' is undefined')
  f(new Array(1e9), '[0] is a hole')
  f(Object.assign([1], { best: 1 }), '.best is a named property of an array')
  f({ toJSON: () => 1 }, '.toJSON is a function')
  f({ get total() { return 1 } }, '.total is a getter')
  f({ [Symbol('id')]: 1 }, '[Symbol(id)] has a symbol as its name')
  f(Object.defineProperty({}, 'secret', { value: 1 }), '.secret is not enumerable')
  const cycle = { a: { b: { c: {} } } }
  cycle.a.b.c = cycle
  f(cycle, '.a.b.c refers to an object that contains it')
})

test('a value that survives in effect is stored', () => {
  const shared = { n: 1 }
  let deep = {}
  for (let i = 0; i < 20_000; i++) deep = { deep }
  const values = [
    null, 'a\ud800', -0, { absent: undefined }, [shared, { shared }, shared], Object.freeze([[], {}]), querystring.parse('a=1'),
    Object.groupBy([1], String), runInNewContext('({ all: [{}] })'), JSON.parse('{"__proto__": 1, "toJSON": 2, "constructor": 3}'), deep,
  ]
  for (const value of values) assert.equal(stringifyExactly(value), JSON.stringify(value))
})

test('JSON may convert a record, but not empty it', () => {
  assert.equal(stringifyConverted('record', [new Date(0), new Player(), undefined]), '["1970-01-01T00:00:00.000Z",{"name":"ann"},null]')
  assert.throws(() => stringifyConverted('record', [{ to: new Map() }]), /record\[0\]\.to is an instance of Map/)
})
