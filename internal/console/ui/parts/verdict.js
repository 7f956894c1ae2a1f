// Whether all is well, in a few words.

import { counted } from '../lib/format.js'

/**
 * @param {Pick<import('../lib/live.js').Live, 'overview' | 'changedAt' | 'problem'>} live
 * @returns {{ mood: import('./mark.js').Mood, text: string }}
 */
export function verdict({ overview, changedAt, problem }) {
  if (problem) return { mood: 'bad', text: 'No news from the cluster' }
  const findings = overview?.findings ?? []
  const outdated = !overview?.examined || !findings.length && Date.parse(overview.examined) < changedAt
  if (outdated) return { mood: 'busy', text: 'Looking for problems …' }
  const failures = findings.filter(finding => finding.level === 'fail').length
  const warnings = findings.filter(finding => finding.level === 'warn').length
  if (failures) return { mood: 'bad', text: counted(failures, 'problem') + (warnings ? ` and ${counted(warnings, 'warning')}` : '') }
  return warnings ? { mood: 'warn', text: `Works, with ${counted(warnings, 'warning')}` } : { mood: 'good', text: 'All is well' }
}
