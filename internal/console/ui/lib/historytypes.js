// The API's responses about the ring's history. docs/reference/openapi.json describes them.

/**
 * @typedef {import('./types.js').Version} Version
 *
 * @typedef {{ kind?: string, node?: string, actor?: string, since?: string, until?: string, no_data?: boolean, people?: boolean }} ChangeFilter
 * @typedef {{ changes: import('./types.js').Change[], oldest: number, next?: number, complete_since?: string }} ChangeList
 *
 * @typedef {{ begins: string, gaps?: { from: string, to: string }[] }} Reach
 * @typedef {{ id: string, slots: number[] }} TimelineNode
 * @typedef {Reach & { times: string[], slots: number[], unserved: number[], nodes: TimelineNode[] }} Timeline
 *
 * @typedef {{ id: string, address: string, status: string, slots: number }} PrimaryNode
 * @typedef {{ version: Version, nodes: PrimaryNode[], primaries: number[] }} Primaries
 *
 * @typedef {{ time: string, version: Version, from?: string, to?: string, change?: number, kind?: string, cause?: string, actor?: string,
 *   lossy?: boolean }} KeyMove
 * @typedef {Reach & { slot: number, primary?: string, moves: KeyMove[], next?: number }} KeyMoveList
 * @typedef {{ slot: number, version: Version, replicas: { id: string, status: string }[],
 *   past: { primary_only?: boolean, since?: KeyMove, until?: KeyMove, absence?: KeyAbsence }, hint?: KeyHint, group?: string }} PastLocation
 * @typedef {{ deleted?: string, created?: string }} KeyAbsence
 * @typedef {{ reason: string, likely?: string }} KeyHint
 */

export {}
