'use strict'
const fs = require('node:fs/promises')
const { dirname } = require('node:path')

/**
 * Replaces a file: a crash leaves either the old or the new one.
 * @param {string} path
 * @param {Buffer} content
 */
async function replaceFile(path, content) {
  await fs.mkdir(dirname(path), { recursive: true, mode: 0o700 })
  const fresh = `${path}.${process.pid}.new` // several processes may use the directory
  try {
    await fs.writeFile(fresh, content, { mode: 0o600 })
    await sync(fresh)
    await fs.rename(fresh, path)
    await sync(dirname(path))
  } catch (error) {
    await fs.rm(fresh, { force: true }).catch(() => {})
    throw error
  }
}

/** @param {string} path */
async function sync(path) {
  const file = await fs.open(path)
  try {
    await file.sync()
  } finally {
    await file.close()
  }
}

module.exports = { replaceFile }
