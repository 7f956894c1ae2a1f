// Hocuspocus with its default settings, and an SQLite file for each document: node hocuspocus.js PORT DIRECTORY
// Its own extension for SQLite has one file for all documents; this is the same table by the extension Database.
import { Database } from '@hocuspocus/extension-database'
import { Server } from '@hocuspocus/server'
import SQLite from 'better-sqlite3'

const [port, directory] = process.argv.slice(2)

function withFile(name, work) {
  if (!/^\w+$/.test(name)) throw new Error('not the name of a document')
  const db = new SQLite(`${directory}/${name}.sqlite`)
  try {
    db.exec('CREATE TABLE IF NOT EXISTS documents (name TEXT PRIMARY KEY, data BLOB NOT NULL)')
    return work(db)
  } finally {
    db.close()
  }
}

const files = new Database({
  fetch: async ({ documentName }) => withFile(documentName, (db) => db.prepare('SELECT data FROM documents').get()?.data ?? null),
  store: async ({ documentName, state }) => {
    withFile(documentName, (db) => db.prepare('REPLACE INTO documents VALUES (?, ?)').run(documentName, state))
  },
})

// Server ignores its option address, and would listen on all interfaces.
const server = new Server({ extensions: [files] })
server.httpServer.listen(Number(port), '127.0.0.1')
process.on('SIGTERM', () => server.destroy().then(() => process.exit(0)))
