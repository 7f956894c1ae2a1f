import type { IncomingMessage, ServerResponse } from 'node:http'

/**
 * The state of one sharding key: any value that JSON gives back as it is. All requests of the key share it.
 *
 * A change is final once save or the start of a response has replicated it. Until then, the package undoes the change if:
 *
 * - a handler or middleware in Express throws or passes an error to next, and the response has a status of 400 or more, or has begun. A
 *   response that the handler sends itself keeps the change, whatever its status;
 * - JSON would not give the value back, as with a Set, a Map, a Date, an instance of a class, a function, a getter, NaN, a BigInt, a hole in
 *   an array or a cycle. save throws then, or the process emits a warning. Both name the path and the remedy;
 * - the state is larger than 16 MiB;
 * - the handler destroys its response, or calls undo.
 *
 * The key's WebSockets and event streams then end, and its other requests in progress fail. After an undo or a failover, a property that
 * was undefined is absent, and an object that was in two places has become two equal ones.
 */
export interface State<T = any> {
  /** At first {}. What a request has changed is replicated before its response is released. */
  value: T
  /** The sharding key, percent-encoded. */
  readonly key: string
  /** Replicates changes that were not made in the course of a request. Resolved when all replicas have them. */
  save(): Promise<void>
  /** Gives up what has changed since the last save or response. Respond with an error then. */
  undo(): void
}

/**
 * Returns the state of a request's sharding key. To find a change, the package then writes the whole value as JSON, even after a GET.
 *
 * It also takes the request of a WebSocket. Await save before you send what has changed.
 */
export function open<T = any>(request: IncomingMessage): Promise<State<T>>

/** A value of which nothing can be changed. */
export type Frozen<T> = 0 extends 1 & T ? any : { readonly [K in keyof T]: Frozen<T[K]> }

/**
 * Returns the value of a request's state as a frozen copy.
 *
 * If the request uses neither open nor request.state, its cost does not depend on the size of the state. The copy is made once after each
 * change. In strict mode, an attempt to change the copy throws a TypeError. The request must not change a value that an earlier request
 * has kept.
 *
 * read and middleware are only for states without records. Reading the value of a RecordState costs nothing.
 */
export function read<T = any>(request: IncomingMessage): Promise<Frozen<T>>

/**
 * Middleware for Express: request.state is the value of the state. In a request without a key, using it throws.
 *
 * import 'stead/express' declares request.state.
 */
export function middleware(request: IncomingMessage, response: ServerResponse, next: (error?: unknown) => void): void

/** The state of one sharding key, which changes by records. All requests of the key share it. */
export interface RecordState<T, R = any> {
  /** Changes by add. Assign a new value to replace everything; other changes are not replicated. */
  get value(): Readonly<T>
  set value(value: T)
  /** The sharding key, percent-encoded. */
  readonly key: string
  /**
   * Applies a record to the value. It is replicated before the response of the request is released.
   *
   * apply gets the record as JSON gives it back, so a Date is a string. add throws if JSON would lose a part, as with a Set.
   */
  add(record: R): void
  /** Replicates records that were not added in the course of a request. Resolved when all replicas have them. */
  save(): Promise<void>
  /** Gives up the records since the last save or response. Respond with an error then. */
  undo(): void
}

/** The states of a service that change by records. */
export interface Records<T, R = any> {
  /** Returns the state of a request's sharding key. */
  open(request: IncomingMessage): Promise<RecordState<T, R>>
}

/** What else the states of records do. */
export interface RecordOptions<T, R = any> {
  /** Refuses a record by throwing. It runs in add before apply, and not for stored records. It gets a Proxy that refuses changes. */
  check?: (value: Frozen<T>, record: R) => void
}

/**
 * For large states: only a record of each change is replicated.
 *
 * apply changes the value. It also runs when another node reads the state, for every record that is stored: it must depend only on
 * its arguments. If it throws, the record is not added, and the value is built again from what is stored: prefer check.
 */
export function records<T extends object, R = any>(
  apply: (value: T, record: R) => void, initial?: T, options?: RecordOptions<T, R>,
): Records<T, R>

/** A request with a sharding key: one that the service handles, or its headers. */
export interface Keyed {
  headers: IncomingMessage['headers']
}

/** When an alarm is due, and what else its request has. */
export interface AlarmOptions {
  /** In how many seconds it is due. By default at once, but beside the request that schedules it. */
  after?: number
  /** When it is due, instead of after. */
  at?: Date
  /** It repeats after so many seconds. Without after and at, it is first due after that time. */
  every?: number
  /** It repeats at the times of a cron expression, such as '30 2 * * MON', instead. */
  cron?: string
  /** The time zone of cron, such as 'Europe/Berlin'; UTC by default. */
  timeZone?: string
  /** POST by default. */
  method?: string
  headers?: Record<string, string>
  body?: string | Uint8Array
  /** A value to send as JSON, instead of body. */
  json?: unknown
  /** How often the request is sent until a response has a status 2xx; 20 by default. */
  attempts?: number
}

/**
 * Has the service get a request to path later, for the same sharding key. An alarm of the same name is replaced.
 *
 * Resolved when the alarm is replicated. Rejected if it is invalid, or cannot be replicated now.
 */
export function schedule(request: Keyed, name: string, path: string, options?: AlarmOptions): Promise<void>

/** Deletes an alarm of the request's sharding key. Resolved with false if there is none of that name: it may have been sent. */
export function unschedule(request: Keyed, name: string): Promise<boolean>
