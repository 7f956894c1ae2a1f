// The parts of the API's responses that the pages use. docs/reference/openapi.json describes them.

/**
 * @typedef {{ generation: number, number: number }} Version
 *
 * @typedef {{ level: 'warn' | 'fail', check: string, what: string, do?: string }} Finding
 *
 * @typedef {{ rate: number, errors: number, node_errors?: number, p50: number, p99: number }} Rates  per second, and in ms
 * @typedef {Rates & { id: string, slow?: string, failing?: string }} TrafficOf
 * @typedef {{ slot: number, node?: string, rate: number }} BusySlot
 * @typedef {Rates & { window: string, measured: string, nodes: TrafficOf[], proxies: TrafficOf[], slots: BusySlot[],
 *   keys?: (BusySlot & { key: string })[] }} Traffic
 *
 * @typedef {{ id?: string, name: string, api: string, raft: string, voter: boolean, leader: boolean, alive: boolean, applied?: number,
 *   level?: number, stage?: string, note?: string }} Member
 * @typedef {{ cluster: string, kinds?: string[], settings: { service: string, state: string, keys: string[], no_key: string, slot_bits: number, replicas: number,
 *   balance?: string, cache?: boolean, added?: boolean }, services?: string[],
 *   version: Version, change: number, level: number, leader?: string, members: Member[], slots?: Record<string, number>, copies?: number, degraded?: { summary: string },
 *   nodes: { up: number, suspect: number, down: number, draining: number }, alarms?: string[], time: string }} Cluster
 *
 * @typedef {{ total: number, up: number, down: number, names: { down: string[], suspect?: string[], draining?: string[] }, cut_off?: string[] }} Count
 * @typedef {{ running: number, done: number, total: number, rate: number, bytes_left: number, left_seconds?: number | null, waits?: number }} MovesSum
 * @typedef {{ time: string, cluster: Cluster, findings: Finding[] | null, examined: string | null, nodes: Count, proxies: Count,
 *   moves: MovesSum | null, traffic?: Traffic | null }} Overview
 *
 * @typedef {{ running: number, waiting: number, bytes_done: number, bytes_left?: number, blocked?: Blocked[] }} NodeMoves
 * @typedef {{ slot: number, to: string, reason: string }} Blocked
 * @typedef {{ id: string, address: string, public_address?: string, zone?: string, weight?: number, status: 'up' | 'suspect' | 'down',
 *   draining: boolean, stopping?: boolean, unsteady?: boolean, slots: number, registered: string, since: string, maintenance?: string, last_beat?: string,
 *   cut_off?: string, broken_from?: { nodes?: string[], proxies?: string[] }, flapping_from?: object,
 *   ttl?: string, lease?: string, on_down?: string, volatile?: boolean, meta?: Record<string, string>,
 *   load?: { requests?: number, keys?: number, bytes?: number,
 *     programs?: { awake: number, starts: number, crashes: number, memory_bytes: number } },
 *   moves?: NodeMoves, files?: FileReport, store?: { room: number, used: number, full?: string, damaged?: string } }} Node
 * @typedef {{ kind: string, path: string, kept_at?: string, reason: string, remedy: string, time: string }} FileWarning
 * @typedef {{ kinds: { kind: string, count: number, more?: boolean }[], examples?: FileWarning[] }} FileReport
 *
 * @typedef {{ node: string, connects?: number, timeouts?: number, breaks?: number, given_up?: boolean }} Trouble
 * @typedef {{ id: string, address: string, admin?: string, version: Version, nack?: string, status: 'up' | 'down' | 'draining',
 *   last_beat: string, lag: number, floating_addresses?: string[], floating_standby?: { address: string, fault?: string }[],
 *   troubles?: Trouble[], cut_off?: string }} Proxy
 *
 * @typedef {{ done: number, total: number, bytes?: number, bytes_left?: number, rate?: number, end?: string, blocked?: Blocked[],
 *   waits?: { node: string, since: string, slots: number, until?: string, next: string }[], in_use?: InUse }} Progress
 * @typedef {{ slots: number, idle: string, oldest?: { slot: number, key?: string, since: string }, next: string }} InUse
 * @typedef {{ id: number, kind: string, node?: string, cause: string, actor: string, time: string, finished?: string, first: Version,
 *   last: Version, status: 'pending' | 'running' | 'done' | 'superseded' | 'held' | 'cancelled', progress: Progress, lossy?: boolean,
 *   leaves_state?: number, detail?: string, settings?: SettingChange[] }} Change
 * @typedef {{ name: string, before: string, after: string }} SettingChange
 *
 * @typedef {{ waiting: number, late: number, failing: number, dead: number, paused: number }} AlarmCounts
 * @typedef {{ name: string, key?: string, at: string, status: string, failures?: number, attempts: number, error?: string, node: string }} Alarm
 * @typedef {AlarmCounts & { nodes: (AlarmCounts & { id: string })[], examples: Alarm[] }} AlarmSummary
 */

export {}
