// Players of 50 rooms of y-websocket that come and go, until SIGTERM: node players.js PROXY IDLE_MS
// It prints "playing" when every room has had a game, each fault, and at the end a tally in JSON.
import { setTimeout as sleep } from 'node:timers/promises'
import WebSocket from 'ws'
import { WebsocketProvider } from 'y-websocket'
import * as Y from 'yjs'

const [proxy, idleMs] = [process.argv[2], Number(process.argv[3])]
const rooms = 50, playersPerGame = 3, patienceMs = 60_000
const tally = { rooms, games: 0, sockets: 0, moves: 0, returns: 0, split: 0, cut: 0 }
const played = new Set()
let isEnding = false

process.setMaxListeners(0) // each provider adds one
process.on('SIGTERM', () => { isEnding = true })

function fault(kind, room, what) {
  tally[kind]++
  console.log(`${kind}: ${room}: ${what}`)
}

async function within(ms, isReached) {
  for (const end = performance.now() + ms; !isReached(); await sleep(20)) {
    if (performance.now() > end) return false
  }
  return true
}

// A player has an empty document, and so knows only what the server sends.
async function enter(room) {
  const doc = new Y.Doc()
  const provider = new WebsocketProvider(`ws://${proxy}`, room, doc, { WebSocketPolyfill: WebSocket, disableBc: true })
  const cut = (event) => fault('cut', room, `the socket closed with ${event?.code}`)
  provider.on('connection-close', cut)
  tally.sockets++
  if (!await within(patienceMs, () => provider.synced)) fault('cut', room, 'a player cannot enter')
  const leave = () => {
    provider.off('connection-close', cut)
    provider.destroy()
    doc.destroy()
  }
  return { board: doc.getMap('board'), leave }
}

// play has players enter one after another. Each move must reach all of them. It returns the last move, and when the room began to empty.
async function play(room, before) {
  const players = []
  let last
  while (players.length < playersPerGame) {
    const player = await enter(room)
    if (last && !player.board.has(last)) fault('split', room, 'a player does not get the moves of the others')
    if (!last && before && performance.now() - before.at < idleMs) {
      tally.returns++
      if (!player.board.has(before.last)) fault('split', room, 'the room is empty after a short pause')
    }
    players.push(player)
    for (const { board } of players) {
      last = `move ${tally.moves++}`
      board.set(last, true)
      await sleep(Math.random() * idleMs / 2)
      if (!await within(patienceMs, () => players.every((p) => p.board.has(last)))) fault('split', room, 'a move does not reach all players')
    }
  }
  const at = performance.now()
  players.forEach((player) => player.leave())
  return { last, at }
}

// Many pauses are too short for the slot to move. Some are long, so that two rooms of one slot are also empty at the same time.
async function comeAndGo(room) {
  for (let before; !isEnding;) {
    const isLong = Math.random() < 0.2
    await sleep(isLong ? 5 * idleMs : Math.random() * 2 * idleMs)
    before = await play(room, before)
    tally.games++
    if (!played.has(room) && played.add(room).size === rooms) console.log('playing')
  }
}

await Promise.all(Array.from({ length: rooms }, (_, i) => comeAndGo(`room${i}`)))
console.log(JSON.stringify(tally))
process.exit(0)
