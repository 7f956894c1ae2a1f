'use strict'
const assert = require('node:assert/strict')

const limit = 60_000 // ms; it only ends a test that hangs

/**
 * Waits until a condition holds.
 * @param {() => unknown} condition
 */
const until = async (condition) => {
  const end = performance.now() + limit
  while (!await condition()) {
    assert.ok(performance.now() < end, `waited ${limit} ms for ${condition}`)
    await new Promise((resolve) => { setTimeout(resolve, 10) })
  }
}

module.exports = { until }
