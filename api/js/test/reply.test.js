'use strict'
// The response to a write carries the change, however the handler writes it.
const assert = require('node:assert/strict')
const { Readable } = require('node:stream')
const { test } = require('node:test')
const { open, records } = require('stead')
const { Sidecar, serve } = require('./sidecar')

/** @type {Record<string, (response: import('node:http').ServerResponse) => unknown>} each sends the body né */
const ways = {
  end: (response) => response.end('né'),
  encoding: (response) => response.end('6ec3a9', 'hex'),
  bytes: (response) => response.setHeader('Content-Length', 3).end(Buffer.from('né'), () => {}),
  chunked: (response) => response.setHeader('Transfer-Encoding', 'chunked').end('né'),
  head: (response) => response.writeHead(201).end('né'),
  object: (response) => response.writeHead(200, 'Fine', { 'content-LENGTH': '3' }).end('né'),
  list: (response) => response.writeHead(200, ['Content-Length', '3']).end('né'),
  pairs: (response) => response.writeHead(200, [['Content-Length', '3']]).end('né'),
  parts: (response) => response.write('n', () => response.end('é')),
  flushed: (response) => {
    response.writeHead(200).flushHeaders()
    setImmediate(() => response.end('né'))
  },
  piped: (response) => Readable.from(['n', 'é']).pipe(response.setHeader('Content-Length', 3)),
}

test('a write makes no request to the sidecar', async (t) => {
  const sidecar = await new Sidecar().listen()
  const send = await serve(t, sidecar, async (request, response) => {
    const way = String(request.url).slice(1)
    const state = await open(request)
    state.value = way ? { way, text: 'é' } : {}
    return way ? ways[way](response) : response.end()
  })
  for (const way of Object.keys(ways)) {
    assert.equal((await send(`/${way}`, 'POST')).text, 'né', way)
    assert.deepEqual([sidecar.text, sidecar.calls], [`{"way":"${way}","text":"é"}`, 0])
  }
  assert.deepEqual([(await send('/', 'POST')).text, sidecar.text, sidecar.calls], ['', '', 0])
})

test('a record is stored once: without a body, with a late body, and when it is saved after the head', async (t) => {
  const sidecar = await new Sidecar().listen()
  const log = records((lines, line) => { lines.push(line) }, /** @type {unknown[]} */ ([]))
  const send = await serve(t, sidecar, async (request, response) => {
    const state = await log.open(request)
    state.add(request.url)
    response.writeHead(request.url === '/empty' ? 204 : 200)
    if (request.url === '/saved') await state.save()
    while (request.url === '/late' && !sidecar.text.includes('late')) await new Promise(setImmediate)
    response.end(sidecar.text)
  })
  await send('/empty', 'POST')
  await send('/late', 'POST')
  assert.equal((await send('/saved', 'POST')).text, '\n"/empty"\n"/late"\n"/saved"')
  assert.equal(sidecar.writes, 3)
})

test('the last bytes of a body wait for changes after the head', async (t) => {
  const sidecar = await new Sidecar().listen()
  sidecar.beforeWrite = () => new Promise((resolve) => { setTimeout(resolve, 20) })
  const send = await serve(t, sidecar, async (request, response) => {
    const state = await open(request)
    response.setHeader('Content-Length', 2).write('a')
    state.value.path = request.url
    if (request.url === '/unawaited') state.save()
    response.write('b')
    if (request.url !== '/unended') response.end()
  })
  for (const path of ['/ended', '/unawaited', '/unended']) {
    assert.deepEqual([(await send(path, 'POST')).text, sidecar.text], ['ab', `{"path":"${path}"}`])
  }
})

test('a write whose handler destroys the response is undone', async (t) => {
  const sidecar = await new Sidecar().listen()
  /** @type {Promise<unknown> | undefined} */
  let closed
  const send = await serve(t, sidecar, async (request, response) => {
    const { value } = await open(request)
    if (request.method === 'GET') return response.end(JSON.stringify(value))
    value.half = true
    closed = new Promise((resolve) => { response.on('close', resolve) })
    if (request.url === '/head') response.writeHead(200)
    return response.destroy()
  })
  for (const path of ['/', '/head']) {
    await assert.rejects(send(path, 'POST'))
    await closed
    assert.deepEqual([(await send()).text, sidecar.text], ['{}', ''], path)
  }
})

test("a framework's wrapper of a request leads to its response", async (t) => {
  const sidecar = await new Sidecar().listen()
  const send = await serve(t, sidecar, async ({ headers, socket }, response) => {
    const state = await open(/** @type {any} */ ({ headers, socket }))
    state.value.n = 1
    response.end()
  })
  await send('/', 'POST')
  assert.equal(sidecar.text, '{"n":1}')
})

test('without a sidecar, the body is only what the handler writes', async (t) => {
  const sidecar = await new Sidecar().listen()
  sidecar.headers = () => ({})
  delete process.env.STEAD_SIDECAR
  process.removeAllListeners('warning')
  const send = await serve(t, sidecar, async (request, response) => {
    const state = await open(request)
    state.value.n = 1
    response.end('done')
  })
  const { text, headers } = await send('/', 'POST')
  assert.deepEqual([text, headers.get('content-length')], ['done', '4'])
})
