import { KalamError } from './errors.js'
import { backoff } from './http.js'
import type { Kept, Present } from './keeper.js'
import type { Ordered } from './order.js'
import { later, Rows, type Appended, type Change, type Wire } from './rows.js'
import type { Feed, Frame, Line } from './socket.js'
import { source, type Source } from './source.js'
import type { Column, Types } from './values.js'
import type { Outbox } from './writes.js'

/**
 * connecting: the first rows are on their way, or a lost connection is being restored.
 * live: the rows are current.
 * offline: the server cannot be reached; the client goes on trying. The rows are the last ones known.
 * failed: the query has ended for the reason in error.
 */
export type LiveStatus = 'connecting' | 'live' | 'offline' | 'failed'

/** What a live query shows at one moment. It stays the same object until something changes. */
export interface Snapshot<Row> {
  readonly rows: readonly Row[]
  /** Whether rows has been filled: no rows before that says nothing. */
  readonly loaded: boolean
  readonly status: LiveStatus
  /** Why the status is offline or failed. */
  readonly error: Error | undefined
  /** Those of the rows that this client wrote, and the server has not confirmed. */
  readonly pending: ReadonlySet<Row>
}

export interface LiveOptions<Row> {
  /** Begin with the newest n rows, at most 1,000. ORDER BY … LIMIT keeps to a number of rows. */
  readonly lastRows?: number
  /** The order of rows, if that of the query or of the key is not wanted. */
  readonly sort?: (a: Row, b: Row) => number
  /** @internal Keep rows in the order in which they came. */
  readonly arrival?: boolean
  /** @internal Begin with what changed after this position. */
  readonly from?: string
  /** @internal The version domain of from. */
  readonly domain?: string
  /** @internal */
  readonly batchSize?: number
  /** @internal Whole rows are sent, and taps hear all messages. */
  readonly raw?: boolean
}

/** Listeners hear at most this often of new rows, in milliseconds: once for each picture on a screen. */
const pictureTime = 16
/** The longest that a slow listener is left alone. */
const restMax = 1000
/** changesMax bounds what waits for a reader of changes. */
const changesMax = 100_000
/** A subscription that fails again within this time is repeated more slowly. */
const repeatTime = 60_000

/** What a query needs of its client. */
export interface Host {
  readonly link: Line
  readonly types: Types | undefined
  readonly outbox: Outbox
  /** Is told that a query has ended, and whether its rows may be kept. */
  readonly ended: (query: Query<never>, keeps: boolean) => void
}

interface Control {
  readonly has_more: boolean
  readonly version_domain?: string
}

const none: ReadonlySet<never> = new Set()

/** Query is one subscription of a client. All its equal live queries show it. */
export class Query<Row> implements Feed {
  readonly text: string
  readonly options: LiveOptions<Row>
  users = 0
  snapshot: Snapshot<Row> = { rows: [], loaded: false, status: 'connecting', error: undefined, pending: new Set() }
  /** Which rows it shows, if writes of the client can be told to be among them. */
  readonly source: Source | undefined
  readonly listeners = new Set<() => void>()
  readonly watchers = new Set<(changes: readonly Change<Row>[]) => void>()
  /** Hear each message after it was taken. */
  readonly taps = new Set<(frame: Frame, text: string) => void>()
  readonly #host: Host
  readonly #link: Line
  readonly #order: Ordered
  readonly #rows: Rows<Row>
  /** Initial rows until all are there; undefined while changes come. */
  #staged: Wire[] | undefined
  #asked = false
  #closed = false
  /** Whether all rows were there once. It and the next two are published in the snapshot, a little later. */
  #loaded = false
  #status: LiveStatus = 'connecting'
  #error: Error | undefined
  #position: string | undefined
  #domain: string | undefined
  #changed = false
  #publishing: ReturnType<typeof setTimeout> | undefined
  #published = 0
  /** How long listeners are left alone after that, in milliseconds. */
  #rest = pictureTime
  #retry: ReturnType<typeof setTimeout> | undefined
  #failures = 0
  #failed = 0

  constructor(host: Host, text: string, order: Ordered, options: LiveOptions<Row>) {
    this.#host = host
    this.#link = host.link
    this.text = text
    this.options = options
    this.source = source(order.sql)
    this.#order = order
    this.#rows = new Rows(order, options, host.types)
    this.#position = options.from
    this.#domain = options.domain
  }

  /** Subscribes, unless the query has ended meanwhile. */
  begin(): void {
    if (!this.#closed) this.#link.add(this)
  }

  get closed(): boolean {
    return this.#closed
  }

  /** Ends the subscription. */
  end(keeps = true): void {
    if (this.#closed) return
    this.#link.remove(this) // first, as the last one to end closes the connection
    this.#host.ended(this as unknown as Query<never>, keeps)
    this.#closed = true
    clearTimeout(this.#retry)
    clearTimeout(this.#publishing)
  }

  /** Tells whether the rows have all that was written up to a position, and asks the server if not. */
  reached(position: string): boolean {
    const reached = !this.#staged && this.#position !== undefined && !later(position, this.#position)
    if (!reached) this.#link.ask()
    return reached
  }

  /** Returns what is known, unless rows are on their way. */
  present(): Present | undefined {
    if (!this.#loaded || this.#staged || !this.#position) return undefined
    return { columns: this.#rows.columns, position: this.#position, domain: this.#domain, entries: this.#rows.entries() }
  }

  /** Shows what was known before, and goes on from there. */
  restore({ columns, rows, position, domain }: Kept): void {
    this.#rows.describe(columns)
    this.#position = position
    this.#domain = domain
    this.#staged = undefined
    this.#asked = false
    this.#load()
    this.#tell(this.#rows.replace(rows))
    this.#publishNow()
  }

  /** Removes all rows and begins anew: they were another account's. */
  forget(): void {
    this.#tell(this.#rows.replace([]))
    this.#loaded = false
    this.#publishNow()
    this.#restart()
  }

  /** Shows the rows anew: there are other writes. */
  refresh(): void {
    this.#changed = true
    this.#publish()
  }

  ask(): object {
    this.#asked = true
    const { lastRows, batchSize, from, raw } = this.options
    // The position of rows that were still arriving does not belong to the rows that are shown.
    const resumes = !this.#staged && this.#position !== undefined && (this.#loaded || from !== undefined)
    this.#staged = resumes ? undefined : []
    // JSON leaves out what is undefined.
    const options = resumes ? { from: this.#position, version_domain: this.#domain } : { last_rows: lastRows }
    return { sql: this.#order.sql, options: { appends: !raw, batch_size: batchSize, ...options } }
  }

  take(frame: Frame, text: string): void {
    this.#take(frame, text)
    for (const tap of [...this.taps]) tap(frame, text)
  }

  get position(): string | undefined {
    return this.#position
  }

  /** The position, unless initial rows are still arriving. */
  get checkpoint(): string | undefined {
    return this.#staged ? undefined : this.#position
  }

  #take(frame: Frame, text: string): void {
    switch (frame.type) {
      case 'subscription_ack':
        this.#acknowledged(frame, text)
        return
      case 'initial_data_batch': {
        const control = frame['batch_control'] as Control
        this.#staged?.push(...(frame['rows'] as Wire[]))
        this.#advance(lastSeq(text))
        if (control.has_more) this.#link.nextBatch(this)
        else if (this.#staged) {
          this.#tell(this.#rows.replace(this.#staged))
          this.current()
        }
        return
      }
      case 'change':
        this.#change(frame)
        return
      case 'schema_change':
        this.#restart() // the rows there are may have new columns, too
        return
      case 'pong':
        if (!this.#staged && !this.#asked) this.#advance(frame.position)
        return
      case 'error':
        this.#refused(frame)
    }
  }

  lost(error: Error, failing: boolean): void {
    this.#show(failing ? 'offline' : 'connecting', failing ? error : undefined)
  }

  fail(error: Error): void {
    // What the server does not show any more is not kept. A status is that of a login, after which it may.
    this.end(error instanceof KalamError && (error.code === 'CLOSED' || error.status !== undefined))
    this.#show('failed', error)
  }

  #acknowledged(frame: Frame, text: string): void {
    this.#asked = false
    const columns = frame['schema'] as Column[]
    if (frame.reset) this.#staged = []
    else if (!this.#staged && this.#loaded && JSON.stringify(columns) !== JSON.stringify(this.#rows.columns)) {
      this.#restart()
      return
    }
    try {
      this.#rows.describe(columns)
    } catch (error) {
      this.fail(error as Error)
      return
    }
    this.#domain = (frame['batch_control'] as Control).version_domain
    if (this.#staged) this.#position = lastSeq(text)
    // No batch follows when no rows were asked for.
    if (!this.#staged || this.options.lastRows === 0) this.current()
  }

  #change(frame: Frame): void {
    const rows = (frame['rows'] ?? []) as Wire[]
    const old = (frame['old_values'] ?? []) as Wire[]
    const changes: Change<Row>[] = []
    const add = (change: Change<Row> | boolean | undefined) => {
      if (typeof change === 'object') changes.push(change)
    }
    if (frame['change_type'] === 'delete') for (const wire of old) add(this.#rows.remove(wire))
    else {
      for (const [i, wire] of rows.entries()) {
        const change = this.#rows.put(wire, old[i], frame['appended'] as Appended[] | undefined)
        if (change === false) {
          this.#restart()
          return
        }
        add(change)
      }
    }
    for (const wire of [...rows, ...old]) this.#advance(String(wire['_seq']))
    this.#tell(changes)
  }

  #refused(frame: Frame): void {
    const { code = '', message = '', position } = frame
    const { sqlstate, reason } = frame as { sqlstate?: string; reason?: string }
    const error = new KalamError(code, message, { sqlstate, reason, retryable: code === 'SUBSCRIPTION_FAILED' || code === 'RATE_LIMIT_EXCEEDED' })
    if (code === 'BATCH_FETCH_FAILED') return // the batch is on its way
    if (code === 'AUTH_REQUIRED') {
      this.#link.renew(error, true)
      return
    }
    // Without a position, what ran was ended by an administrator, and must not come back by itself.
    if (!error.retryable || (!this.#asked && !position)) {
      this.fail(error)
      return
    }
    if (position) this.#advance(position)
    else if (code === 'SUBSCRIPTION_FAILED') this.#position = undefined // it may belong to a table that is gone
    const now = Date.now()
    this.#failures = now - this.#failed < repeatTime ? this.#failures + 1 : 0
    this.#failed = now
    this.#link.remove(this)
    this.lost(error, this.#failures > 0)
    this.#retry = setTimeout(() => { this.#link.add(this) }, backoff(this.#failures, repeatTime / 2))
  }

  /** Asks for all rows again. Those that are shown stay until then. */
  #restart(): void {
    this.#position = undefined
    this.#link.add(this)
  }

  #advance(position: string | undefined): void {
    if (!position || (this.#position && !later(position, this.#position))) return
    this.#position = position
    // The rows of the server have come up to what was written.
    if (this.snapshot.pending.size) this.refresh()
  }

  /** Says that the rows are those of the server. */
  current(): void {
    this.#staged = undefined
    this.#load()
    this.#link.works()
    this.#show('live', undefined)
  }

  /** Unsent writes are drawn only over loaded rows, so the first result is a change even if it is empty. */
  #load(): void {
    this.#changed ||= !this.#loaded
    this.#loaded = true
  }

  #tell(changes: readonly Change<Row>[]): void {
    if (changes.length === 0) return
    this.#changed = true
    for (const watcher of [...this.watchers]) watcher(changes)
    this.#publish()
  }

  #show(status: LiveStatus, error: Error | undefined): void {
    // The reason of repeated failures is told once, so that pages are not drawn for each.
    if (status !== this.#status || error?.message !== this.#error?.message) this.#error = error
    this.#status = status
    if (status === 'failed') this.#publishNow()
    else this.#publish()
  }

  #publish(): void {
    this.#publishing ??= setTimeout(() => { this.#publishNow() }, Math.max(0, Math.min(this.#rest, this.#published + this.#rest - Date.now())))
  }

  #publishNow(): void {
    clearTimeout(this.#publishing)
    this.#publishing = undefined
    this.#published = Date.now()
    const { snapshot } = this
    const next = { ...(this.#changed ? this.#drawn() : snapshot), loaded: this.#loaded, status: this.#status, error: this.#error }
    this.#changed = false
    if (next.rows === snapshot.rows && next.pending === snapshot.pending && next.loaded === snapshot.loaded && next.status === snapshot.status && next.error === snapshot.error) return
    this.snapshot = next
    for (const listener of [...this.listeners]) listener()
    // React draws in a microtask. A page that draws slowly keeps two thirds of its time for what is typed.
    queueMicrotask(() => {
      const now = Date.now()
      this.#rest = Math.min(restMax, Math.max(pictureTime, 2 * (now - this.#published)))
      this.#published = now
    })
  }

  /** Returns the rows of the server with the client's writes. What did not change stays the same object. */
  #drawn(): Pick<Snapshot<Row>, 'rows' | 'pending'> {
    const { outbox } = this.#host
    const writes = this.source && this.#loaded ? outbox.over(this.source.table, this.#position) : []
    const { snapshot } = this
    const drawn = writes.length && this.source ? this.#rows.after(writes, this.source) : { rows: this.#rows.all(), pending: none as ReadonlySet<Row> }
    const same = drawn.rows.length === snapshot.rows.length && drawn.rows.every((row, i) => row === snapshot.rows[i])
    const waits = drawn.pending.size === snapshot.pending.size && [...drawn.pending].every(row => snapshot.pending.has(row))
    return { rows: same ? snapshot.rows : drawn.rows, pending: waits ? snapshot.pending : drawn.pending }
  }

  /** The rows there are, as changes that make them. */
  changes(): Change<Row>[] {
    return this.#rows.all().map(row => ({ type: 'insert', row }))
  }
}

/** Reads the last position of a message from its text: JavaScript's numbers would round it. */
function lastSeq(text: string): string | undefined {
  const at = text.lastIndexOf('"last_seq_id":')
  return /^"last_seq_id":"?(\d+)/.exec(text.slice(at, at + 40))?.[1]
}

/** LiveQuery shows the rows of a query as they are now, until it is closed. Its functions need no `this`. */
export class LiveQuery<Row> implements AsyncIterable<readonly Row[]> {
  /** @internal */
  readonly query: Query<Row>
  readonly #wakers = new Set<() => void>()
  #closed = false

  /** @internal */
  constructor(query: Query<Row>) {
    this.query = query
    query.users++
  }

  /** Returns what there is now. With subscribe, it is what React's useSyncExternalStore wants. */
  readonly getSnapshot = (): Snapshot<Row> => this.query.snapshot

  /** Calls the listener after each change of rows or status. The returned function ends that. */
  readonly subscribe = (listener: (snapshot: Snapshot<Row>) => void): (() => void) => {
    const call = () => { listener(this.query.snapshot) }
    this.query.listeners.add(call)
    return () => { this.query.listeners.delete(call) }
  }

  get rows(): readonly Row[] {
    return this.query.snapshot.rows
  }

  get status(): LiveStatus {
    return this.query.snapshot.status
  }

  /** @internal */
  get position(): string | undefined {
    return this.query.position
  }

  /** @internal */
  tap(listener: (frame: Frame, text: string) => void): () => void {
    this.query.taps.add(listener)
    return () => { this.query.taps.delete(listener) }
  }

  /** Calls the listener with each change, each once and in order, beginning with an insert for each row there is. The returned function ends that. */
  readonly watch = (listener: (changes: readonly Change<Row>[]) => void): (() => void) => {
    const { watchers } = this.query
    const rows = this.query.changes()
    if (rows.length) listener(rows)
    const call = (changes: readonly Change<Row>[]) => { listener(changes) }
    watchers.add(call)
    return () => { watchers.delete(call) }
  }

  /** Waits until the rows have all that was written up to a position. */
  async reached(position: string): Promise<void> {
    while (!this.query.reached(position)) {
      if (this.#closed || this.status === 'failed') return
      await new Promise<void>(resolve => {
        const wake = () => {
          untap()
          this.#wakers.delete(wake)
          resolve()
        }
        const untap = this.tap(wake)
        this.#wakers.add(wake)
      })
    }
  }

  /** Ends this live query. The subscription ends when no equal one is left. */
  readonly close = (): void => {
    if (this.#closed) return
    this.#closed = true
    for (const wake of this.#wakers) wake()
    // A framework may close a query and open an equal one in one go.
    if (--this.query.users === 0) setTimeout(() => { if (this.query.users === 0) this.query.end() })
  }

  /** Returns the first rows. */
  async ready(): Promise<readonly Row[]> {
    for await (const rows of this.#read(false)) return rows
    throw new KalamError('CLOSED', 'The live query was closed before its rows arrived')
  }

  /** Reads the rows after each change; a slow reader gets the newest only. Leaving the loop closes the live query. */
  async *[Symbol.asyncIterator](): AsyncGenerator<readonly Row[], void, undefined> {
    yield* this.#read(true)
  }

  async *#read(closes: boolean): AsyncGenerator<readonly Row[], void, undefined> {
    let seen: readonly Row[] | undefined
    yield* this.#loop(closes, this.query.listeners, () => undefined, () => {
      const { rows, loaded } = this.query.snapshot
      if (!loaded || rows === seen) return undefined
      return (seen = rows)
    })
  }

  /** Reads all changes in order, each once, beginning with an insert for each row there is. Leaving the loop closes the live query. */
  async *changes(): AsyncGenerator<readonly Change<Row>[], void, undefined> {
    let waiting: Change<Row>[] = this.query.changes()
    let lagging = false
    yield* this.#loop(true, this.query.watchers, (changes: readonly Change<Row>[]) => {
      lagging ||= waiting.length + changes.length > changesMax && waiting.length > 0
      if (!lagging) for (const change of changes) waiting.push(change)
    }, () => {
      if (lagging) throw new KalamError('LAGGED', `More than ${changesMax} changes were waiting to be read. Open the live query again`)
      const batch = waiting
      waiting = []
      return batch.length ? batch : undefined
    })
  }

  async *#loop<T, Heard>(closes: boolean, source: Set<(heard: Heard) => void>, hear: (heard: Heard) => void, next: () => T | undefined): AsyncGenerator<T, void, undefined> {
    let wake = () => {}
    const waker = () => { wake() }
    const listener = (heard: Heard) => {
      hear(heard)
      wake()
    }
    source.add(listener)
    this.#wakers.add(waker)
    this.query.listeners.add(waker)
    try {
      while (!this.#closed) {
        const value = next()
        if (value !== undefined) yield value
        else if (this.query.snapshot.status === 'failed') {
          const { error } = this.query.snapshot
          if (error instanceof KalamError && error.code === 'CLOSED') return // as it was asked to
          throw error as Error
        } else await new Promise<void>(resolve => (wake = resolve))
      }
    } finally {
      source.delete(listener)
      this.#wakers.delete(waker)
      this.query.listeners.delete(waker)
      if (closes) this.close()
    }
  }
}
