'use strict'
const assert = require('node:assert/strict')
const { test } = require('node:test')
const { open, records } = require('stead')
const { Sidecar, serve } = require('./sidecar')

/** @typedef {{messages: string[]}} Room */

const rooms = records((/** @type {Room} */ room, /** @type {string} */ message) => {
  room.messages.push(message)
  if (message === 'bad') throw new Error('no such message')
}, /** @type {Room} */ ({ messages: [] }))

/**
 * Starts a service, and returns a function that sends it a request for the room in the sidecar. Of the response, it returns the text.
 * @param {import('node:test').TestContext} t
 * @param {InstanceType<typeof Sidecar>} sidecar
 * @param {(room: Awaited<ReturnType<typeof rooms.open>>, path: string) => unknown} use returns what the response says
 */
async function start(t, sidecar, use) {
  const send = await serve(t, sidecar, async (request, response) => {
    try {
      const room = await rooms.open(request)
      response.end(JSON.stringify(await use(room, decodeURI(request.url ?? '').slice(1)) ?? room.value.messages))
    } catch (error) {
      response.end(/** @type {Error} */ (error).message)
    }
  })
  return async (path = '') => (await send(`/${path}`, 'POST')).text
}

/** Adds the path of a request as a message. */
const say = (/** @type {{add(message: string): void}} */ room, /** @type {string} */ message) => { if (message) room.add(message) }

test('records are appended, and applied again when the state is read', async (t) => {
  const sidecar = await new Sidecar().listen()
  const send = await start(t, sidecar, say)
  await send('a')
  assert.equal(await send('b'), '["a","b"]')
  assert.equal(sidecar.text, '\n"a"\n"b"')
  sidecar.undo() // another process has no copy either
  assert.equal(await send('c'), '["a","b","c"]')
  assert.equal(await send(), '["a","b","c"]')
  assert.equal(sidecar.writes, 3)
})

test('a record is replicated when the response names its change', async (t) => {
  const sidecar = await new Sidecar().listen()
  const send = await serve(t, sidecar, async (request, response) => {
    const room = await rooms.open(request)
    room.add('a')
    room.add('b')
    response.end()
  })
  assert.equal((await send()).headers.get('stead-state'), `${sidecar.copy}.1`)
  assert.equal((await send()).headers.get('stead-state'), `${sidecar.copy}.2`)
  assert.equal(sidecar.text, '\n"a"\n"b"\n"a"\n"b"')
})

test('requests at the same time add their records in one order', async (t) => {
  const sidecar = await new Sidecar().listen()
  const send = await start(t, sidecar, say)
  await Promise.all(Array.from({ length: 50 }, (_, i) => send(String(i))))
  const messages = JSON.parse(await send())
  assert.deepEqual([...messages].sort((a, b) => a - b), Array.from({ length: 50 }, (_, i) => String(i)))
  sidecar.undo()
  assert.deepEqual(JSON.parse(await send()), messages)
})

test('save waits until a record is replicated, and one that is refused is undone', async (t) => {
  const sidecar = await new Sidecar().listen()
  const send = await start(t, sidecar, async (room, message) => {
    say(room, message)
    await room.save()
    return sidecar.text
  })
  assert.equal(await send('a'), JSON.stringify('\n"a"'))
  sidecar.beforeWrite = () => 503
  assert.equal(await send('b'), 'the sidecar has refused the state: refused')
  sidecar.beforeWrite = undefined
  assert.equal(await send('c'), JSON.stringify('\n"a"\n"c"'))
})

test('a record is added once if the connection ends before the response', async (t) => {
  const sidecar = await new Sidecar().listen()
  const send = await start(t, sidecar, async (room, message) => {
    say(room, message)
    await room.save()
  })
  await send('a')
  sidecar.losesResponse = true
  assert.equal(await send('b'), '["a","b"]')
  assert.equal(sidecar.losesResponse, false)
  assert.equal(sidecar.text, '\n"a"\n"b"')
})

test('a record that cannot be added changes nothing', async (t) => {
  const sidecar = await new Sidecar().listen()
  const circular = {}
  circular.self = circular
  const send = await start(t, sidecar, async (room, message) => {
    say(room, message)
    assert.throws(() => room.add('bad'), /no such message/)
    for (const record of [undefined, () => {}, circular, 1n, [NaN], { to: new Set(['ann']) }]) {
      assert.throws(() => room.add(/** @type {any} */ (record)), TypeError)
    }
  })
  assert.equal(await send('a'), '["a"]')
  assert.equal(await send('b'), '["a","b"]')
  assert.equal(sidecar.text, '\n"a"\n"b"')
})

test('check refuses a record before apply gets it, and does not see stored records', async (t) => {
  const sidecar = Object.assign(await new Sidecar().listen(), { text: '\n5\n-20' })
  const applied = /** @type {number[]} */ ([])
  const accounts = records((account, /** @type {number} */ amount) => {
    applied.push(amount)
    account.cash += amount
  }, { cash: 0 }, { check(account, amount) { if (account.cash + amount < 0) throw new Error('not enough cash') } })
  const send = await serve(t, sidecar, async (request, response) => {
    const account = await accounts.open(request)
    assert.throws(() => account.add(1), /not enough cash/)
    account.add(15)
    response.end(String(account.value.cash))
  })
  assert.equal((await send('/', 'POST')).text, '0')
  assert.deepEqual([applied, sidecar.text], [[5, -20, 15], '\n5\n-20\n15'])
})

test('a check that returns false does not let its record pass', async (t) => {
  const sidecar = await new Sidecar().listen()
  const accounts = records((account, /** @type {number} */ amount) => { account.cash += amount }, { cash: 0 }, {
    check: (account, amount) => account.cash + amount >= 0,
  })
  const send = await serve(t, sidecar, async (request, response) => {
    const account = await accounts.open(request)
    account.add(5)
    assert.throws(() => account.add(-6), /must throw to refuse/)
    response.end(String(account.value.cash))
  })
  assert.deepEqual([(await send('/', 'POST')).text, sidecar.text], ['5', '\n5'])
})

test('check can read all of the value, and change nothing', async (t) => {
  const sidecar = Object.assign(await new Sidecar().listen(), { text: '{"items":[{"n":1}]}\n0' })
  const lists = records((/** @type {any} */ list) => { Object.assign(list, { at: new Date(0), fixed: Object.freeze([{}]) }) }, {}, {
    check(list) {
      assert.deepEqual([list.items.indexOf(list.items[0]), list.at.getTime(), list.fixed[0]], [0, 0, {}])
      for (const change of [() => list.items.pop(), () => list.items[0].n++, () => delete list.at]) assert.throws(change, /must not change/)
    },
  })
  const send = await serve(t, sidecar, async (request, response) => {
    const list = await lists.open(request)
    list.add(1)
    response.end(JSON.stringify(list.value.items))
  })
  assert.equal((await send()).text, '[{"n":1}]')
})

test('records stay while JSON cannot express the value, and one above the limit is refused', async (t) => {
  const sidecar = await new Sidecar().listen()
  const last = records((/** @type {{least?: number, text?: string}} */ value, /** @type {string} */ text) => { Object.assign(value, { least: Infinity, text }) })
  const send = await serve(t, sidecar, async (request, response) => {
    const state = await last.open(request)
    if (request.method === 'POST') state.add('x'.repeat(100_000))
    assert.throws(() => state.add('x'.repeat(17e6)))
    response.end(`${state.value.least} ${state.value.text?.length}`)
  })
  await send('/', 'POST')
  sidecar.undo()
  assert.equal((await send()).text, 'Infinity 100000')
})

test('records stay while the value has a Set', async (t) => {
  const sidecar = await new Sidecar().listen()
  const rooms = records((/** @type {{names?: Set<string>}} */ room, /** @type {string} */ name) => { (room.names ??= new Set()).add(name) })
  const send = await serve(t, sidecar, async (request, response) => {
    const room = await rooms.open(request)
    if (request.method === 'POST') room.add('x'.repeat(100_000))
    response.end(String(room.value.names?.size))
  })
  const warned = t.mock.method(process, 'emitWarning', () => {})
  await send('/', 'POST')
  assert.match(String(warned.mock.calls[0].arguments[0]), /state\.names is an instance of Set/)
  sidecar.undo()
  assert.equal((await send()).text, '1')
})

test('apply gets what other nodes get', async (t) => {
  const sidecar = await new Sidecar().listen()
  const message = { at: new Date(0), to: undefined }
  const send = await start(t, sidecar, (room) => {
    room.add(/** @type {any} */ (message))
    message.at = new Date(1)
  })
  assert.equal(await send(), '[{"at":"1970-01-01T00:00:00.000Z"}]')
})

test('long records are replaced by the value', async (t) => {
  const sidecar = await new Sidecar().listen()
  const last = records((/** @type {{message?: string}} */ value, /** @type {string} */ message) => { value.message = message })
  const message = 'é'.repeat(10000)
  const send = await serve(t, sidecar, async (request, response) => {
    const state = await last.open(request)
    state.add(message)
    response.end()
  })
  const lengths = []
  for (let i = 0; i < 12; i++) {
    await send()
    lengths.push(Math.round(Buffer.byteLength(sidecar.text) / 20000))
  }
  assert.deepEqual(lengths, [1, 2, 3, 1, 2, 3, 4, 1, 2, 3, 4, 1])
  assert.deepEqual(JSON.parse(sidecar.text), { message })
})

test('a state that was stored as a whole gets records', async (t) => {
  for (const text of ['{"messages":["a"]}', '{"messages":["a"]}\n']) {
    const sidecar = await new Sidecar().listen()
    sidecar.text = text
    const send = await start(t, sidecar, say)
    await send('b')
    sidecar.undo()
    assert.equal(await send('c'), '["a","b","c"]')
  }
})

test('a state that cannot be read stays as it is', async (t) => {
  const sidecar = await new Sidecar().listen()
  const send = await start(t, sidecar, say)
  sidecar.text = '\n"a"\n"bad"'
  assert.equal(await send('b'), 'cannot read the stored state of the key acme: no such message')
  assert.equal(sidecar.text, '\n"a"\n"bad"')
  sidecar.text = '\n"a"'
  assert.equal(await send('b'), '["a","b"]')
})

test('a change of the value is replicated only if it is assigned', async (t) => {
  const sidecar = await new Sidecar().listen()
  const send = await start(t, sidecar, (room, path) => {
    if (path === 'change') room.value.messages.push('unknown')
    else if (path === 'replace') room.value = { messages: ['new'] }
    else if (path === 'clear') room.value = { messages: [] }
    else say(room, path)
  })
  await send('a')
  await send('change')
  assert.equal(sidecar.text, '\n"a"')
  await send('replace')
  assert.equal(await send('b'), '["new","b"]')
  assert.equal(sidecar.text, '{"messages":["new"]}\n"b"')
  assert.equal(await send('clear'), '[]')
  assert.equal(sidecar.text, '')
})

test('the state of a key is used in one way', async (t) => {
  const sidecar = await new Sidecar().listen()
  const other = records(() => {})
  const send = await serve(t, sidecar, async (request, response) => {
    await rooms.open(request)
    await assert.rejects(open(request), /in another way/)
    await assert.rejects(other.open(request), /in another way/)
    response.end('ok')
  })
  assert.equal((await send()).text, 'ok')
})

test('records need a function, and a value that it can change', () => {
  assert.throws(() => records(/** @type {any} */ (undefined)), /apply must be a function/)
  assert.throws(() => records(async () => {}), /not async/)
  assert.throws(() => records(() => {}, {}, { check: async () => {} }), /check must be a function, and not async/)
  for (const initial of [0, 'text', null]) assert.throws(() => records(() => {}, /** @type {any} */ (initial)), /an object or an array/)
})
