import { AnswerWriter, type Answered, type AnswerOptions } from './answer.js'
import { KalamError } from './errors.js'
import { backoff, busy, endpoint, patient, request, within, type Fetch, type Http } from './http.js'
import type { Keeper, Offline } from './keeper.js'
import { LiveQuery, Query, type Host, type LiveOptions } from './live.js'
import { claims, Login, type Credentials, type Tokens } from './login.js'
import { ordered } from './order.js'
import { later } from './rows.js'
import type { Session } from './session.js'
import { defaultSocket, Link, type SocketClass } from './socket.js'
import { inNamespace, quoted } from './source.js'
import type { Tabs } from './tabs.js'
import { encodeParams, inline, json, reader, type Column, type Param, type Types } from './values.js'
import { Outbox, type Fields, type Write, type Written } from './writes.js'

export type KalamOptions = Credentials & {
  /** The server's address, such as http://localhost:8080. */
  readonly url: string
  /** The namespace of tables that are named without one. */
  readonly namespace?: string
  /** How many milliseconds a statement may take, attempts included; 60,000 if not given. */
  readonly timeout?: number
  /** Functions that make your values of ours, by type: `{ BigInt, Timestamp: t => new Date(t) }`. */
  readonly types?: Types
  /** Replaces the runtime's WebSocket class. */
  readonly WebSocket?: SocketClass
  readonly fetch?: Fetch
  /** How often a quiet connection is tried, in milliseconds; 5,000 if not given. */
  readonly pingInterval?: number
  /** The longest pause between attempts to connect, in milliseconds; 15,000 if not given. */
  readonly maxRetryDelay?: number
  /** Keeps rows and unsent writes on disk: offline() of @kalamdb/client/offline. */
  readonly offline?: Offline
  /** Shares one connection among all tabs: tabs() of @kalamdb/client/tabs. */
  readonly tabs?: Tabs
  /** Who is logged in, as the page knows it. Without it, a page that is opened without a network cannot tell whose rows are on disk. */
  readonly account?: string
  /** Is told of a write that the server refused, and whose page was closed before. */
  readonly onRefused?: (write: Write, error: Error) => void
  /** @internal The session of a KalamAuth, which replaces the credentials. */
  readonly session?: Session
}

export interface CallOptions {
  readonly signal?: AbortSignal
  /** How many milliseconds the call may take, attempts included, if not as long as those of the client. */
  readonly timeout?: number
}

export interface StatementOptions extends CallOptions {
  /** Two statements with the same key write once. Without it, each call has a key of its own. */
  readonly idempotencyKey?: string
  /** Whose rows the statement is about, if not those of the client's account: accounts with the role service may act for users. */
  readonly user?: string
}

/** What one statement answered. */
export interface Result<Row = Record<string, unknown>> {
  readonly rows: Row[]
  readonly columns: readonly Column[]
  /** The number of rows, or of those that were written. */
  readonly count: number
  readonly message: string | undefined
  /** Whether the server left rows out, as there were too many. */
  readonly truncated: boolean
  /** Where a write stands among all changes. */
  readonly position: string | undefined
}

interface WireResult {
  readonly schema: readonly Column[]
  readonly rows?: readonly (readonly unknown[])[]
  readonly row_count: number
  readonly message?: string
  readonly truncated?: boolean
  readonly position?: string
}

/** The server's answer as it is. */
export interface Answer {
  readonly status: string
  readonly results: readonly WireResult[]
  readonly took?: number
}

// What may be sent again with its key when no answer came: the server writes it once.
const repeatable = /^\s*(select|with|values|insert|update|delete|execute\s+as)\b/i

const newKey = () => Array.from(crypto.getRandomValues(new Uint8Array(16)), b => b.toString(16).padStart(2, '0')).join('')

/** Kalam is a client of one server or cluster, logged in as one account. */
export class Kalam {
  readonly #options: KalamOptions
  readonly #http: Http
  readonly #queries = new Set<Query<never>>()
  // #begin replaces these three when another account signs in.
  #login!: Tokens
  #keeper: Keeper | undefined
  #outbox!: Outbox
  /** End the pauses between attempts: the network is back. */
  readonly #pauses = new Set<() => void>()
  #host: Host | undefined
  #closed = false

  constructor(options: KalamOptions) {
    this.#http = endpoint(options)
    if (options.token === undefined && options.user === undefined) throw new TypeError('The options must have user and password, or token. For signIn(), use KalamAuth')
    this.#options = options
    this.#begin()
  }

  /** Creates the parts that belong to one account. */
  #begin(): void {
    const options = this.#options
    const { session } = options
    const login = (this.#login = session?.tokens() ?? new Login(this.#http, options))
    const loggedOut = () => {
      if (!session) this.#end('LOGGED_OUT', 'The account was logged out in another tab')
      else if (login === this.#login) session.drop()
    }
    this.#keeper = session && !session.user ? undefined : options.offline?.({ url: this.#http.url, account: this.#account(), loggedOut })
    this.#outbox = new Outbox({
      send: async (sql, params, idempotencyKey) => (await this.raw(sql, params, { idempotencyKey }, false, login)).results[0]?.position,
      pause: ms => this.#pause(ms),
      changed: () => { for (const query of this.#queries) query.refresh() },
      seen: ({ table, position }) => [...this.#queries].every(query => query.source?.table !== table || !position || (query.position && !later(position, query.position))),
      ask: () => { this.#host?.link.ask() },
      refused: options.onRefused,
      keeper: this.#keeper,
    })
    if (this.#keeper) void this.#resume(this.#keeper)
  }

  /** Returns the function that names the current account. */
  #account(): () => Promise<string> {
    const { account, user, session } = this.#options
    const name = session?.user?.id ?? account ?? user
    const login = this.#login
    return async () => name ?? subject(await login.token())
  }

  /** @internal Ends the live queries and writes of the previous account. */
  protected changeAccount(reason: Error): void {
    if (this.#closed) return
    this.#release(reason)
    this.#begin()
  }

  /** @internal */
  protected async clearOffline(): Promise<void> {
    await this.#keeper?.clear()
  }

  /** Sends what closed pages have left, when it is certain that it belongs to the account. */
  async #resume(keeper: Keeper): Promise<void> {
    const { account, token } = this.#options
    for (let attempt = 0; account !== undefined && token !== undefined && !this.#closed; attempt++) {
      try {
        if (!(await keeper.belongs(subject(await this.#login.token())))) for (const query of this.#queries) query.forget()
        break
      } catch {
        await this.#pause(backoff(attempt, 15_000))
      }
    }
    const writes = await keeper.writes()
    if (writes.length && !this.#closed && keeper === this.#keeper) this.#outbox.adopt(writes)
  }

  #pause(ms: number): Promise<void> {
    return new Promise(resolve => {
      const end = () => {
        clearTimeout(timer)
        this.#pauses.delete(end)
        resolve()
      }
      const timer = setTimeout(end, ms)
      this.#pauses.add(end)
      this.#listen()
    })
  }

  /** Runs a statement and returns its result; of several statements, the last one's. */
  async query<Row = Record<string, unknown>>(sql: string, params: readonly Param[] = [], options: StatementOptions = {}): Promise<Result<Row>> {
    return (await this.execute(sql, params, options)).at(-1) as Result<Row>
  }

  /** Runs one or several statements and returns the result of each. */
  async execute(sql: string, params: readonly Param[] = [], options: StatementOptions = {}): Promise<Result[]> {
    return (await this.raw(sql, params, options)).results.map(result => decode(result, this.#options.types))
  }

  /** Converts a row from the server's JSON form to the values that query() returns. types maps column names to their data_type. */
  decodeRow(row: Readonly<Record<string, unknown>>, types: Readonly<Record<string, Column['data_type']>>): Record<string, unknown> {
    const convert = (name: string, cell: unknown) => (Object.hasOwn(types, name) ? reader({ name, data_type: types[name] ?? '' }, this.#options.types)(cell) : cell)
    return Object.fromEntries(Object.entries(row).map(([name, cell]) => [name, convert(name, cell)]))
  }

  /** @internal */
  async raw(sql: string, params: readonly Param[] = [], options: StatementOptions = {}, repeats = repeatable.test(sql), login = this.#login): Promise<Answer> {
    const { namespace } = this.#options
    // A comment at the end does not reach the parenthesis.
    const text = options.user === undefined ? sql : `EXECUTE AS USER '${options.user.replaceAll("'", "''")}' (${sql.replace(/;\s*$/, '')}\n)`
    const parts = [`"sql":${JSON.stringify(text)}`]
    if (params.length) parts.push(`"params":${encodeParams(params)}`)
    if (namespace !== undefined) parts.push(`"namespace_id":${JSON.stringify(namespace)}`)
    const key = options.idempotencyKey ?? newKey()
    return this.#call('/v1/api/sql', `{${parts.join()}}`, options, repeats, key, login)
  }

  /**
   * Calls a route of the server that has no function here: post('/v1/api/auth/token', { user: 'ann' }).
   * A call that repeats is sent again when the network fails or the server is busy, so it must do no harm twice.
   */
  post<T = unknown>(path: string, body: object, { repeats = false, ...options }: CallOptions & { readonly repeats?: boolean } = {}): Promise<T> {
    return this.#call(path, json(body), options, repeats)
  }

  #call<T>(path: string, body: string, { timeout = this.#options.timeout ?? 60_000, signal }: CallOptions, repeats: boolean, key?: string, login = this.#login): Promise<T> {
    return within(timeout, signal, signal => this.#send(path, body, repeats, key, login, signal)) as Promise<T>
  }

  /** Writes a text into a cell while it is being made, such as a model's answer. Readers see it grow. */
  answer({ table, key, text, status, at = 0, lease, user }: AnswerOptions): AnswerWriter {
    this.#open()
    const { namespace } = this.#options
    const cell = { namespace_id: namespace, table, key: named(key), column: text, status, lease_seconds: lease, as_user: user }
    const login = this.#login
    // A part that is sent again is written once, as it says where it belongs.
    return new AnswerWriter(part => this.#call<Answered>('/v1/api/append', json({ ...cell, ...part }), {}, true, undefined, login), at, status !== undefined)
  }

  /** Asks the writer of an answer to stop. What is written stays. Returns false when nobody was writing. */
  async stop({ table, key, status }: { readonly table: string; readonly key: Param; readonly status: string }): Promise<boolean> {
    const columns = Object.entries(named(key))
    const where = columns.map(([name], i) => `${quoted(name)} = $${i + 1} AND `).join('')
    const { count } = await this.query(`UPDATE ${table} SET ${quoted(status)} = 'stopped' WHERE ${where}${quoted(status)} = 'streaming'`, columns.map(([, value]) => value as Param))
    return count > 0
  }

  async #send(path: string, body: string, repeats: boolean, key: string | undefined, login: Tokens, signal: AbortSignal): Promise<unknown> {
    let renewed = false
    let pause = 0
    let last: KalamError | undefined
    for (let attempt = 0; ; attempt++) {
      let token = ''
      try {
        if (pause) await patient(this.#pause(pause), signal)
        this.#open()
        token = await patient(login.token(), signal)
        return await request(this.#http, path, token, body, signal, key)
      } catch (error) {
        if (!(error instanceof KalamError)) throw error
        if (signal.aborted) {
          throw last && error.code === 'TIMEOUT' ? new KalamError(error.code, `${error.message}. The last error was: ${last.message}`, { retryable: true, cause: last }) : error
        }
        if (error.status === 401 && token && !renewed) {
          renewed = true
          pause = 0
          login.refused(token)
        } else if (repeats && (error.status === undefined ? error.retryable : busy(error.status))) { // the server has tried a conflict again itself
          last = error
          pause = error.retryAfter ?? backoff(attempt, 5000)
        } else throw error
      }
    }
  }

  /** Shows the rows of a query as they are now. Equal live queries of a client share one subscription, and all of them one connection. */
  live<Row = Record<string, unknown>>(sql: string, params: readonly Param[] = [], options: LiveOptions<Row> = {}): LiveQuery<Row> {
    this.#open()
    const { namespace } = this.#options
    const text = inline(namespace === undefined ? sql : inNamespace(namespace, sql), params)
    const all = this.#queries as Set<unknown> as Set<Query<Row>>
    for (const query of all) {
      if (query.text === text && same(query.options, options)) return new LiveQuery(query)
    }
    const query = new Query(this.#connect(), text, ordered(text, options.sort !== undefined), options)
    all.add(query)
    // What is on disk is shown before the server is asked.
    if (this.#keeper && !options.raw && !options.from) void this.#keeper.open(query as unknown as Query<never>).then(() => { query.begin() })
    else query.begin()
    return new LiveQuery(query)
  }

  /** Writes a row. Live queries show it at once, and the server gets it when it can be reached. */
  insert(table: string, row: Fields): Promise<Written> {
    return this.write({ type: 'insert', table, row })
  }

  /** Changes columns of the row with a key: the value of the column id, or an object such as { room: 'main', n: 1 }. */
  update(table: string, key: Param, patch: Fields): Promise<Written> {
    return this.write({ type: 'update', table, key: named(key), row: patch })
  }

  /** Deletes the row with a key. */
  remove(table: string, key: Param): Promise<Written> {
    return this.write({ type: 'delete', table, key: named(key) })
  }

  /** Does what insert, update and remove do. A caller that repeats a write gives it the same id, and in tried the time of the first attempt. */
  async write(write: Omit<Write, 'id'> & Partial<Write>): Promise<Written> {
    this.#open()
    const { namespace } = this.#options
    const table = namespace === undefined || write.table.includes('.') ? write.table : `${quoted(namespace)}.${write.table}`
    encodeParams([...Object.values(write.key ?? {}), ...Object.values(write.row ?? {})].filter(value => value !== undefined)) // fails here rather than later
    // Ids sort by time, as writes are kept in their order.
    return this.#outbox.add({ id: `${Date.now().toString(36)}-${(this.#count++).toString(36).padStart(4, '0')}-${newKey()}`, ...write, table })
  }

  #count = 0

  #connect(): Host {
    if (this.#host) return this.#host
    const socket: SocketClass | undefined = this.#options.WebSocket ?? defaultSocket()
    if (!socket) {
      throw new KalamError('NO_WEBSOCKET', 'Live queries need a WebSocket. Pass the option WebSocket, for example from the package ws')
    }
    const { pingInterval = 5000, maxRetryDelay = 15_000, types, tabs } = this.#options
    const own = new Link({ ...this.#http, socket, login: this.#login, pingInterval, maxRetryDelay, connected: () => { this.#hurry() } })
    const live = (text: string, lastRows: number | undefined, sorted: boolean) =>
      this.live<never>(text, [], { ...(lastRows === undefined ? {} : { lastRows }), ...(sorted ? { sort: unsorted } : {}) })
    const link = tabs?.({ link: own, url: this.#http.url, pingInterval, account: this.#account(), live }) ?? own
    this.#listen()
    const ended = (query: Query<never>, keeps: boolean) => {
      this.#keeper?.end(query, keeps)
      this.#queries.delete(query)
      if (this.#queries.size === 0) link.rest()
    }
    return (this.#host = { link, types, outbox: this.#outbox, ended })
  }

  #hurry(): void {
    for (const end of [...this.#pauses]) end()
  }

  #wake = (): void => {
    this.#host?.link.wake()
    this.#hurry()
  }

  /** Browsers tell when the network is back, and when a page is seen again. */
  #listen(): void {
    if (typeof document === 'undefined') return
    addEventListener('online', this.#wake) // a listener is added once
    document.addEventListener('visibilitychange', this.#wake)
  }

  #open(): void {
    if (this.#closed) throw new KalamError('CLOSED', 'The client is closed')
  }

  /** Ends all live queries and the connection. */
  close(): void {
    this.#end('CLOSED', 'The client is closed')
  }

  /** Closes the client and removes what is kept of the account on this device, in all pages. */
  async logout(): Promise<void> {
    try {
      await this.clearOffline()
    } finally {
      this.close()
    }
  }

  #end(code: string, message: string): void {
    if (this.#closed) return
    this.#closed = true
    if (typeof document !== 'undefined') {
      removeEventListener('online', this.#wake)
      document.removeEventListener('visibilitychange', this.#wake)
    }
    this.#release(new KalamError(code, message))
  }

  /** Ends the live queries and writes of the current account. */
  #release(reason: Error): void {
    this.#host?.link.close?.()
    this.#host = undefined
    for (const query of [...this.#queries]) query.fail(reason)
    this.#outbox.close(reason)
    this.#hurry()
    this.#keeper?.close()
  }
}

/** Other tabs sort their rows themselves. */
const unsorted = () => 0

/** Names the column that most keys have. */
const named = (key: Param): Fields => (typeof key === 'object' && key !== null && Object.getPrototypeOf(key) === Object.prototype ? (key as Fields) : { id: key })

/** Returns whose token it is, without asking the server. */
function subject(token: string): string {
  const { iss, sub } = claims(token)
  return `${iss} ${sub}`
}

/** Tells whether live queries of one text may share a subscription. */
function same<Row>(a: LiveOptions<Row>, b: LiveOptions<Row>): boolean {
  return !a.raw && a.lastRows === b.lastRows && a.sort === b.sort && a.from === b.from && a.arrival === b.arrival
}

function decode(result: WireResult, types: Types | undefined): Result {
  const { schema, rows = [], row_count, message, truncated = false, position } = result
  const names = new Set<string>()
  const columns = schema.map(column => {
    let { name } = column
    for (let n = 2; names.has(name); n++) name = `${column.name}_${n}` // objects hold a name once
    names.add(name)
    return { ...column, name }
  })
  const readers = columns.map(column => reader(column, types))
  return {
    rows: rows.map(cells => Object.fromEntries(columns.map(({ name }, i) => [name, readers[i]?.(cells[i])]))),
    columns,
    count: row_count,
    message,
    truncated,
    position,
  }
}
