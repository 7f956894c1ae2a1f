// A command that people can paste into a shell.

import { forService } from '../lib/services.js'
import { h } from '../lib/view.js'

/** @param {string} line  begins with "stead" and a command's name; the rest may have users' text, and stays as it is */
export const command = line => h('code', null, line.replace(/^stead \w+/, start => forService(start)))
