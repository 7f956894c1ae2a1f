// Chat rooms on Socket.IO, with polling alone: node socketio.js PORT [DIRECTORY]
// With a directory, each room has an SQLite file that stays open. Without one, rooms are in memory, by the package stead.
import { createServer } from 'node:http'
import SQLite from 'better-sqlite3'
import { Server } from 'socket.io'
import stead from '../../../../api/js/index.js'

const [port, directory] = process.argv.slice(2)
const databases = new Map()
const states = directory ? null : stead.records((room, message) => { room.messages.push(message) }, { messages: [] })

async function roomInFile(name) {
  if (!/^\w+$/.test(name)) throw new Error('not the name of a room')
  if (!databases.has(name)) {
    const opened = new SQLite(`${directory}/${name}.db`)
    opened.pragma('journal_mode = WAL')
    opened.exec('CREATE TABLE IF NOT EXISTS message (text)')
    databases.set(name, opened)
  }
  const db = databases.get(name)
  return {
    add: (text) => db.prepare('INSERT INTO message VALUES (?)').run(text),
    all: () => db.prepare('SELECT text FROM message').pluck().all(),
  }
}

async function roomInMemory(request) {
  const room = await states.open(request)
  return {
    add: (text) => { room.add(text); return room.save() },
    all: () => room.value.messages,
  }
}

const server = createServer()
new Server(server, { transports: ['polling'] }).on('connection', (socket) => {
  const name = socket.handshake.query.room
  const opening = directory ? roomInFile(name) : roomInMemory(socket.request)
  const fail = (error) => {
    console.error(name, error.message)
    socket.conn.close() // the client connects again
  }
  opening.catch(fail)
  socket.join(name)
  socket.on('say', (text, acknowledge) => opening.then(async (room) => {
    await room.add(text)
    socket.to(name).emit('said', text)
    acknowledge()
  }).catch(fail))
  socket.on('history', (acknowledge) => opening.then((room) => acknowledge(room.all())).catch(fail))
})
server.listen(Number(port), '127.0.0.1')
