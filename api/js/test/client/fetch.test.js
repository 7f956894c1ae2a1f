'use strict'
const assert = require('node:assert/strict')
const http = require('node:http')
const net = require('node:net')
const { test } = require('node:test')
const zlib = require('node:zlib')
const { connect, echo, listen, ringOf, serve } = require('./cluster')

/** @typedef {import('../../client').ClientRequestInit} Init */

const acme = { 'X-Key': 'acme' }
const json = { 'Content-Type': 'application/json' }

test('a request goes to the node of its key', async (t) => {
  const { fetch } = await connect(t, { n1: await serve(t, echo('n1')), n2: await serve(t, echo('n2')) })
  const response = await fetch('http://shop.example/a%20b?c=d#e', { headers: { 'X-Key': 'b c/é', 'Stead-Key': 'forged', 'Stead-Read': 'local' } })
  assert.equal(response.status, 200)
  assert.equal(response.url, 'http://shop.example/a%20b?c=d')
  assert.equal(response.headers.get('stead-epoch'), null)
  const { name, method, url, headers } = await response.json()
  assert.deepEqual({ name, method, url }, { name: 'n1', method: 'GET', url: '/a%20b?c=d' })
  assert.deepEqual(Object.fromEntries(Object.entries(headers).filter(([header]) => /^stead-|host/.test(header))), {
    host: 'shop.example', 'stead-cluster': '00112233445566778899aabbccddeeff', 'stead-node': 'n1', 'stead-key': 'b%20c%2F%E9', 'stead-slot': '44', 'stead-epoch': '5',
  })
})

test('with groups, the group is the key', async (t) => {
  const nodes = { n1: await serve(t, echo('n1')) }
  const cases = /** @type {const} */ ([[10, 'acme', 'group-02-of-10', 2], [64, '42', 'group-13-of-64', 13], [64, 'group-07-of-64', 'group-07-of-64', 7],
    [100, 'group-07-of-64', 'group-025-of-100', 25], [1, 'acme', 'group-0-of-1', 0]])
  for (const [groups, key, group, slot] of cases) {
    const { fetch } = await connect(t, nodes, { ring: ringOf({ nodes, groups }) })
    const { headers } = await (await fetch('http://shop/', { headers: { 'X-Key': key } })).json()
    assert.deepEqual([headers['x-key'], headers['stead-key'], headers['stead-slot']], [key, group, String(slot)])
  }
})

test('all kinds of bodies are sent, and have keys', async (t) => {
  const { fetch } = await connect(t, { n1: await serve(t, echo('n1')) })
  const text = '{"id":"größe"}'
  const form = new FormData()
  form.set('a"b', 'c\nd')
  form.set('file', new Blob(['content'], { type: 'text/plain' }), 'f.txt')
  const stream = () => new Blob([text]).stream()
  const send = async (/** @type {Init} */ init) => (await fetch('http://shop/', { method: 'POST', ...init })).json()

  for (const body of [text, Buffer.from(text), new Uint8Array(Buffer.from(text)).buffer, new Blob([text]), stream()]) {
    const got = await send({ body, headers: json, duplex: 'half' })
    assert.equal(got.headers['stead-key'], 'gr%C3%B6%C3%9Fe')
    assert.equal(got.body, text)
  }
  const request = new Request('http://shop/', { method: 'PUT', body: text, headers: json })
  const got = await (await fetch(request)).json()
  assert.deepEqual([got.method, got.headers['stead-key'], got.headers['content-length']], ['PUT', 'gr%C3%B6%C3%9Fe', '16'])

  const query = await send({ body: new URLSearchParams({ a: 'b c' }), headers: acme })
  assert.deepEqual([query.body, query.headers['content-type']], ['a=b+c', 'application/x-www-form-urlencoded;charset=UTF-8'])
  const sent = await send({ body: form, headers: acme })
  const parsed = await new Response(sent.body, { headers: { 'Content-Type': sent.headers['content-type'] } }).formData()
  assert.match(sent.body, /name="a%22b"\r\n\r\nc\r\nd\r\n/)
  assert.equal(await /** @type {File} */ (parsed.get('file')).text(), 'content')
  assert.equal(sent.headers['content-length'], String(sent.body.length))
  assert.equal((await send({ headers: acme })).headers['content-length'], '0')

  const long = await fetch('http://shop/', { method: 'POST', body: `{"id":"x","a":"${'a'.repeat(300_000)}"}`, headers: json })
  assert.deepEqual([long.status, (await long.json()).code], [413, 'too_large'])
  await assert.rejects(fetch('http://shop/', { body: 'x' }), TypeError) // GET has no body
})

test('requests without a key', async (t) => {
  const nodes = { n1: await serve(t, echo('n1')), n2: await serve(t, echo('n2')) }
  const proxies = [`http://${await serve(t, echo('proxy'))}`]
  const { fetch: reject } = await connect(t, nodes, { proxies })
  const refused = await reject('http://shop/')
  assert.equal(refused.headers.get('content-type'), 'application/problem+json')
  assert.deepEqual([refused.status, (await refused.json()).code], [400, 'no_key'])
  assert.equal((await reject('http://shop/', { method: 'HEAD' })).body, null)

  const { fetch: any } = await connect(t, nodes, { noKey: 'any' })
  const names = []
  for (let i = 0; i < 4; i++) names.push((await (await any('http://shop/')).json()).name)
  assert.deepEqual(names.sort(), ['n1', 'n1', 'n2', 'n2'])

  const { fetch: sticky } = await connect(t, nodes, { noKey: 'sticky', proxies })
  assert.equal((await (await sticky('http://shop/')).json()).name, 'proxy')
  const { fetch: alone } = await connect(t, nodes, { noKey: 'sticky' })
  assert.equal((await alone('http://shop/')).status, 400)
})

test('among caches, a rule on the body refuses nothing', async (t) => {
  const { fetch } = await connect(t, { n1: await serve(t, echo('n1')) }, { cache: true })
  const long = `{"id":"x","a":"${'a'.repeat(300_000)}"}`
  for (const text of ['{', '{"id":""}', '{"id":null}', long]) {
    for (const body of [text, new Blob([text]).stream()]) {
      const got = await (await fetch('http://shop/', { method: 'POST', body, headers: json, duplex: 'half' })).json()
      assert.deepEqual([got.name, got.headers['stead-key'], got.body], ['n1', undefined, text])
    }
  }
})

test('only a proxy routes by sessions', async (t) => {
  const nodes = { n1: await serve(t, echo('n1')) }
  const { fetch: alone } = await connect(t, nodes, { sessions: 'cookie' })
  assert.match((await (await alone('http://shop/', { headers: acme })).json()).detail, /the setting sessions/)
  const { fetch } = await connect(t, nodes, { sessions: 'cookie', proxies: [`http://${await serve(t, echo('proxy'))}`] })
  assert.equal((await (await fetch('http://shop/', { headers: acme })).json()).name, 'proxy')
})

test('a node that does not have the slot names the one that has it', async (t) => {
  const n1 = await serve(t, (_, response) => response.writeHead(421, { 'Stead-Epoch': '6', 'Stead-Owner': 'n2' }).end())
  const { fetch } = await connect(t, { n1, n2: await serve(t, echo('n2')) })
  const got = await (await fetch('http://shop/', { method: 'POST', headers: acme, body: 'body' })).json()
  assert.deepEqual([got.name, got.body, got.headers['stead-epoch']], ['n2', 'body', '6'])
})

test('a node accepts a stream before it is sent', async (t) => {
  const n1 = http.createServer().on('checkContinue', (_, response) => response.writeHead(421, { 'Stead-Epoch': '6', 'Stead-Owner': 'n2' }).end())
  const { fetch } = await connect(t, { n1: await listen(t, n1), n2: await serve(t, echo('n2')) })
  const body = new Blob(['long'.repeat(50_000)])
  const got = await (await fetch('http://shop/', { method: 'POST', headers: acme, body: body.stream(), duplex: 'half' })).json()
  assert.deepEqual([got.name, got.body.length], ['n2', 200_000])
})

test('Stead-Show says which node has responded', async (t) => {
  const { fetch } = await connect(t, { n1: await serve(t, echo('n1')) })
  const { headers } = await fetch('http://shop/', { headers: { ...acme, 'Stead-Show': 'node' } })
  assert.deepEqual(['node', 'slot', 'epoch'].map((name) => headers.get(`stead-${name}`)), ['n1', '166', '5'])
})

test('a service can respond with 421 itself', async (t) => {
  const { fetch } = await connect(t, { n1: await serve(t, (_, response) => response.writeHead(421).end('mine')) })
  assert.equal(await (await fetch('http://shop/', { headers: acme })).text(), 'mine')
})

test('a refused request waits for a newer ring', async (t) => {
  const nodes = { n1: await serve(t, (_, response) => response.writeHead(421, { 'Stead-Epoch': '5' }).end()), n2: await serve(t, echo('n2')) }
  const { fetch, member } = await connect(t, nodes)
  const waiting = fetch('http://shop/', { method: 'PUT', headers: acme, body: 'x' })
  member.set(ringOf({ number: 2, nodes: { n2: nodes.n2 }, epoch: 6 }))
  assert.equal((await (await waiting).json()).name, 'n2')
})

test('another node at the address is like none', async (t) => {
  const n1 = await serve(t, (_, response) => response.writeHead(421, { 'Stead-Node': 'n9' }).end())
  const { fetch, member } = await connect(t, { n1 })
  const waiting = fetch('http://shop/', { method: 'PUT', headers: acme, body: 'x' })
  member.set(ringOf({ number: 2, nodes: { n1: await serve(t, echo('n1')) } }))
  assert.equal((await (await waiting).json()).name, 'n1')
})

test('a node refuses late writes by its own clock', async (t) => {
  const clock = 2n ** 57n
  /** @type {unknown[]} */
  const seen = []
  const n1 = await serve(t, (request, response) => {
    seen.push(request.headers['stead-expires'])
    if (seen.length === 1) response.writeHead(421, { 'Stead-Epoch': '5', 'Stead-Clock': String(clock) }).end()
    else response.end()
  })
  const { fetch } = await connect(t, { n1 })
  assert.equal((await fetch('http://shop/', { method: 'PUT', headers: acme, body: 'x' })).status, 200)
  await fetch('http://shop/', { method: 'PUT', headers: acme, body: 'x', timeout: 5000 })
  assert.equal(seen[0], undefined)
  const [first, second] = seen.slice(1).map((expires) => Number(BigInt(String(expires)) - clock))
  assert.ok(first > 59_000 && first < 70_000, `${first} ms`)
  assert.ok(second >= 4999 && second < 15_000, `${second} ms`)
})

test('a request runs twice only if that does no harm', async (t) => {
  let requests = 0
  const n1 = await serve(t, (request, response) => {
    if (++requests === 1) request.socket.destroy()
    else echo('n1')(request, response)
  })
  const { fetch } = await connect(t, { n1 })
  assert.equal((await fetch('http://shop/', { headers: acme })).status, 200)
  requests = 0
  assert.equal((await fetch('http://shop/', { method: 'POST', headers: { ...acme, 'Idempotency-Key': '1' }, body: 'x' })).status, 200)
  requests = 0
  await assert.rejects(fetch('http://shop/', { method: 'POST', headers: acme, body: 'x' }), { name: 'TypeError', message: 'fetch failed' })
  assert.equal(requests, 1)
})

test('a request ends with its signal', async (t) => {
  const n1 = await serve(t, (request, response) => {
    if (request.url === '/body') response.write('part')
  })
  const { fetch } = await connect(t, { n1 })
  await assert.rejects(fetch('http://shop/', { headers: acme, signal: AbortSignal.timeout(50) }), { name: 'TimeoutError' })
  await assert.rejects(fetch('http://shop/', { headers: acme, timeout: 50 }), { name: 'TimeoutError' })
  await assert.rejects(fetch('http://shop/', { headers: acme, signal: AbortSignal.abort() }), { name: 'AbortError' })
  const ended = new AbortController()
  const response = await fetch(new Request('http://shop/body', { headers: acme, signal: ended.signal }))
  assert.ok(response.body)
  const reader = response.body.getReader()
  assert.equal(new TextDecoder().decode((await reader.read()).value), 'part')
  ended.abort(new Error('enough'))
  await assert.rejects(reader.read(), /enough/)
})

test('responses are those of fetch', async (t) => {
  const long = Buffer.alloc(3 << 20, 'stead')
  const n1 = await serve(t, (request, response) => {
    response.setHeader('Set-Cookie', ['a=b', 'c=d'])
    if (request.url === '/gzip') response.setHeader('Content-Encoding', 'gzip').end(zlib.gzipSync('text'))
    else if (request.url === '/long') response.end(long)
    else if (request.url === '/cut') response.writeHead(200, { 'Content-Length': 100 }).write('part', () => request.socket.destroy())
    else response.writeHead(204, 'Nothing').end()
  })
  const { fetch } = await connect(t, { n1 })
  /** @type {(path: string, init?: Init) => Promise<Response>} */
  const get = (path, init) => fetch(`http://shop${path}`, { headers: acme, ...init })
  const empty = await get('/')
  assert.deepEqual([empty.status, empty.statusText, empty.body, empty.ok, empty.redirected], [204, 'Nothing', null, true, false])
  assert.deepEqual(empty.headers.getSetCookie(), ['a=b', 'c=d'])
  assert.equal(await (await get('/gzip')).text(), 'text')
  assert.ok(Buffer.from(await (await get('/long')).arrayBuffer()).equals(long))
  assert.equal((await get('/long', { method: 'HEAD' })).body, null)
  const cut = await get('/cut')
  await assert.rejects(cut.text(), { name: 'TypeError', message: 'terminated' })
})

test('redirects', async (t) => {
  const other = await serve(t, echo('other'))
  const n1 = await serve(t, (request, response) => {
    const { searchParams } = new URL(String(request.url), 'http://shop')
    if (searchParams.has('to')) response.writeHead(Number(searchParams.get('status')), { Location: String(searchParams.get('to')) }).end('moved')
    else echo('n1')(request, response)
  })
  const { fetch } = await connect(t, { n1 })
  /**
   * @param {number} status
   * @param {string} to
   * @param {Init} [init]
   */
  const go = async (status, to, init) => {
    const response = await fetch(`http://shop/?status=${status}&to=${encodeURIComponent(to)}`, { method: 'POST', headers: { ...acme, Authorization: 'secret' }, body: 'x', ...init })
    return { response, got: response.redirected ? await response.json() : undefined }
  }
  const inside = await go(307, '/next#part')
  assert.equal(inside.response.url, 'http://shop/next')
  assert.deepEqual([inside.got.name, inside.got.method, inside.got.body, inside.got.headers.authorization], ['n1', 'POST', 'x', 'secret'])
  const seeOther = await go(303, 'http://shop/next')
  assert.deepEqual([seeOther.got.name, seeOther.got.method, seeOther.got.body, seeOther.got.headers['content-type']], ['n1', 'GET', '', undefined])

  const outside = await go(307, `http://${other}/direct`)
  assert.equal(outside.response.url, `http://${other}/direct`)
  assert.deepEqual([outside.got.name, outside.got.method, outside.got.body], ['other', 'POST', 'x'])
  assert.deepEqual([outside.got.headers.authorization, outside.got.headers['stead-key']], [undefined, undefined])

  const asks = http.createServer().on('checkContinue', (_, response) => response.writeHead(307, { Location: `http://${other}/direct` }).end())
  const { fetch: upload } = await connect(t, { n1: await listen(t, asks) })
  const uploaded = await upload('http://shop/', { method: 'PUT', headers: acme, body: new Blob(['x'.repeat(100_000)]).stream(), duplex: 'half' })
  assert.equal((await uploaded.json()).body.length, 100_000)

  const { response } = await go(307, '/next', { redirect: 'manual' })
  assert.deepEqual([response.status, response.headers.get('location')], [307, '/next'])
  const fails = (/** @type {Parameters<typeof go>} */ ...args) => assert.rejects(go(...args), TypeError)
  await fails(307, '/next', { redirect: 'error' })
  await fails(307, 'file:///etc/hosts')
  await fails(307, '/next', { body: new Blob(['x'.repeat(100_000)]).stream(), duplex: 'half' })
  const loop = '/?status=302&to=%2Floop'
  const endless = await serve(t, (_, response) => response.writeHead(302, { Location: loop }).end())
  await assert.rejects((await connect(t, { n1: endless })).fetch('http://shop/', { headers: acme }), TypeError)
})

test('nodes with HTTP/2', async (t) => {
  const proxies = [`http://${await serve(t, echo('proxy'))}`]
  const { fetch } = await connect(t, { n1: `h2c://${await serve(t, echo('n1'))}` }, { proxies })
  assert.equal((await (await fetch('http://shop/', { headers: acme })).json()).name, 'n1')

  const only = net.createServer((socket) => socket.end(Buffer.from('000000040000000000', 'hex'))) // SETTINGS
  const { fetch: toProxy } = await connect(t, { n1: `h2c://${await listen(t, only)}` }, { proxies })
  const got = await (await toProxy('http://shop/', { method: 'POST', headers: acme, body: 'x' })).json()
  assert.deepEqual([got.name, got.body], ['proxy', 'x'])
})
