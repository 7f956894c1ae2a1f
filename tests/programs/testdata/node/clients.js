// The programs' own client libraries, for a test in Go: node clients.js PORT PROXY KIND
// GET /write?client=&key=&word= responds when the program has acknowledged the word. GET /read?key= returns the key's words, by a new
// connection. Failures have the status 503.
import { createServer } from 'node:http'
import { HocuspocusProvider } from '@hocuspocus/provider'
import { io } from 'socket.io-client'
import WebSocket from 'ws'

const [port, proxy, kind] = process.argv.slice(2)
const timeout = 30_000

// An editor that reconnects sends the server whatever it lacks. One that leaves takes its copy of the document with it.
function editor(key, leaves) {
  const provider = new HocuspocusProvider({ url: `ws://${proxy}/${key}`, name: key, WebSocketPolyfill: WebSocket })
  const words = provider.document.getArray('words')
  const client = {
    closed: false,
    close() {
      if (client.closed) return
      client.closed = true
      provider.destroy()
    },
    async write(word) {
      await saved()
      words.push([word])
      await saved()
    },
    read: () => saved().then(() => words.toArray()),
  }
  // saved waits until the provider reports what an application shows as "all changes saved".
  async function saved() {
    for (const deadline = Date.now() + timeout; client.closed || !provider.synced || provider.hasUnsyncedChanges;) {
      if (client.closed) throw new Error('the socket was closed')
      if (Date.now() > deadline) throw new Error('the server does not acknowledge')
      await new Promise((resolve) => setTimeout(resolve, 10))
    }
  }
  if (leaves) provider.on('close', () => setImmediate(client.close))
  return client
}

function chatter(key) {
  const socket = io(`http://${proxy}`, { transports: ['polling'], query: { room: key }, forceNew: true, ackTimeout: timeout })
  return {
    closed: false,
    close: () => socket.close(),
    write: (word) => socket.emitWithAck('say', word),
    read: () => socket.emitWithAck('history'),
  }
}

const connect = { 'editors-reconnect': (key) => editor(key, false), 'editors-leave': (key) => editor(key, true), chatters: chatter }[kind]
const clients = new Map()

const commands = {
  async '/write'({ client, key, word }) {
    if (clients.get(client)?.closed ?? true) clients.set(client, connect(key))
    await clients.get(client).write(word)
    return ''
  },
  async '/read'({ key }) {
    const reader = connect(key)
    return (await reader.read().finally(reader.close)).join(' ')
  },
  '/ready': async () => '',
}

createServer((request, response) => {
  const url = new URL(request.url, 'http://127.0.0.1')
  commands[url.pathname](Object.fromEntries(url.searchParams))
    .then((text) => response.end(text), (error) => response.writeHead(503).end(error.message))
}).listen(Number(port), '127.0.0.1')
