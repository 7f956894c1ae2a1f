'use strict'
// This file loads the package only inside a request.
const assert = require('node:assert/strict')
const { test } = require('node:test')
const { Sidecar, serve } = require('./sidecar')

test('the request that loads the package is replicated, also if a middleware changes its body', async (t) => {
  const sidecar = await new Sidecar().listen()
  const send = await serve(t, sidecar, async (request, response) => {
    const end = response.end.bind(response)
    Object.assign(response, { end: (/** @type {string} */ text) => end(`<${text}>`) })
    const { open } = await import('stead')
    const { value } = await open(request)
    value.n = (value.n ?? 0) + 1
    response.end(String(value.n))
  })
  assert.deepEqual([(await send('/', 'POST')).text, sidecar.text], ['<1>', '{"n":1}'])
  assert.deepEqual([(await send('/', 'POST')).text, sidecar.text], ['<2>', '{"n":2}'])
})
