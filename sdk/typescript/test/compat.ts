import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import init, {
  Auth, buildAuthHeader, ChangeType, createClient, createLiveQueryDescriptor, createRawSqlLiveDescriptor, isAuthenticated, KalamClient, KalamCellValue, KalamDBClient,
  LogLevel, MessageType, resolveAuthProviderWithRetry, SeqId, type ControllerSnapshot, type KalamChange, type LiveCheckpoint, type RowData, type ServerMessage,
} from '@kalamdb/client'
import { password, type Server } from './server.js'

/** Waits until a callback was called with what is wanted. */
function heard<T>(wanted: (value: T) => boolean): { call: (value: T) => void; found: Promise<T> } {
  let call: (value: T) => void = () => undefined
  const found = new Promise<T>(resolve => (call = value => { if (wanted(value)) resolve(value) }))
  return { call: value => { call(value) }, found }
}

/** Programs of the first implementation, in the words of their authors. */
export function compatTests(server: () => Server): void {
  test('a program of the first release', async () => {
    const setup = server().client()
    await setup.execute('CREATE USER TABLE "default".todos (id BIGINT PRIMARY KEY DEFAULT SNOWFLAKE_ID(), title TEXT, completed BOOLEAN)')
    setup.close()

    await init()
    const client = new KalamClient(server().url, 'root', password)
    assert.equal(client.isConnected(), false)
    await client.connect()
    assert.equal(client.isConnected(), true)
    const change = heard<string>(json => (JSON.parse(json) as ServerMessage).type === 'change')
    const id = await client.subscribe('todos', change.call)
    assert.equal(typeof id, 'string')
    await client.insert('todos', JSON.stringify({ title: "Buy Ann's groceries", completed: false }))
    const event = JSON.parse(await change.found) as ServerMessage
    assert.deepEqual([event.change_type, event.subscription_id, event.rows?.[0]?.['title']], ['insert', id, "Buy Ann's groceries"])
    const read = async () => (JSON.parse(await client.query('SELECT * FROM todos')) as { results: [{ rows: { id: string; title: string }[] }] }).results[0].rows
    const rows = await read()
    assert.equal(rows[0]?.title, "Buy Ann's groceries")
    await client.delete('todos', rows[0].id)
    assert.deepEqual(await read(), [])
    await client.unsubscribe(id)
    await client.disconnect()
    assert.equal(client.isConnected(), false)
  })

  test('a program of the later releases', async () => {
    let connections = 0
    const client = createClient({ url: server().url, authProvider: () => Promise.resolve(Auth.basic('root', password)), onConnect: () => connections++ })
    await client.query('CREATE NAMESPACE IF NOT EXISTS support')
    await client.query("CREATE TABLE support.inbox (id INT PRIMARY KEY, room TEXT NOT NULL DEFAULT 'main', body TEXT NOT NULL, created_at TIMESTAMP DEFAULT NOW()) WITH (TYPE = 'USER')")
    await client.insert('support.inbox', { id: 1, body: 'one' })
    await client.query('INSERT INTO support.inbox (id, body) VALUES ($1, $2)', [2, 'two'])

    const bodies = (rows: RowData[]) => rows.map(row => row['body']?.asString()).join()
    const [three, changed] = ['one,two,three', 'two,changed'].map(wanted => heard<RowData[]>(rows => bodies(rows) === wanted)) as [ReturnType<typeof heard<RowData[]>>, ReturnType<typeof heard<RowData[]>>]
    const stop = await client.live("SELECT id, body, created_at FROM support.inbox WHERE room = 'main'", rows => { three.call(rows); changed.call(rows) }, { limit: 3, subscriptionOptions: { last_rows: 200 } })
    const insert = heard<ServerMessage>(event => event.type === MessageType.Change && event.change_type === ChangeType.Insert)
    const acknowledged = heard<ServerMessage>(event => event.type === MessageType.SubscriptionAck)
    await client.subscribeWithSql('SELECT * FROM support.inbox WHERE id = 3', event => { insert.call(event); acknowledged.call(event) }, { last_rows: 0 })
    await acknowledged.found
    assert.deepEqual(client.getSubscriptions().map(one => one.id), [String(stop), 'sub-2'])
    assert.equal(connections, 1)
    await client.insert('support.inbox', { id: 3, body: 'three' })
    assert.equal((await insert.found).rows?.[0]?.['id']?.asInt(), 3)
    const age = Date.now() - Number((await three.found)[0]?.['created_at']?.asDate())
    assert.ok(Math.abs(age) < 600_000)

    // A program that kept its position gets what came after it.
    const from = client.getLastSeqId(stop)
    assert.ok(from)
    await client.update('support.inbox', 3, { body: 'changed' })
    await client.delete('support.inbox', 1)
    await changed.found
    const later = heard<RowData[]>(rows => bodies(rows) === 'changed')
    await client.live('SELECT id, body FROM support.inbox', later.call, { from })
    await later.found

    assert.equal((await client.queryOne('SELECT COUNT(*) AS n FROM support.inbox'))?.['n']?.asInt(), 2)
    assert.equal(await client.queryOne('SELECT id FROM support.inbox WHERE id = 9'), null)
    const { results } = await client.query('SELECT id, body FROM support.inbox ORDER BY id')
    assert.deepEqual([results[0]?.rows?.[0], results[0]?.named_rows?.[0]], [[2, 'two'], { id: 2, body: 'two' }])
    await assert.rejects(client.query('SELECT * FROM support.nothing'))
    await assert.rejects(client.live('SELECT * FROM support.nothing', () => undefined))

    const controller = client.createLiveQueryController(createRawSqlLiveDescriptor('SELECT * FROM support.inbox'))
    await controller.start()
    assert.deepEqual([controller.getSnapshot().status, controller.getSnapshot().rows.length], ['live', 2])
    await controller.dispose()
    await client.unsubscribeAll()
    assert.equal(client.getSubscriptionCount(), 0)
    await client.shutdown()
  })

  /** Returns a client, and a query of a new table with three rows. */
  const withRows = async (t: TestContext, table: string) => {
    const client = createClient({ url: server().url, authProvider: () => Auth.basic('root', password) })
    t.after(() => client.shutdown())
    await client.query(`CREATE NAMESPACE IF NOT EXISTS support; CREATE USER TABLE ${table} (id INT PRIMARY KEY, body TEXT)`)
    await client.query(`INSERT INTO ${table} VALUES (1, 'one'), (2, 'two'), (3, 'three')`)
    return { client, sql: `SELECT id, body FROM ${table}` }
  }

  test('liveEvents with lastRows begins with the last rows', async t => {
    const { client, sql } = await withRows(t, 'support.last_rows')
    const events: ServerMessage[] = []
    const inserted = heard<ServerMessage>(event => event.change_type === 'insert')
    await client.liveEvents(sql, event => { events.push(event); inserted.call(event) }, { lastRows: 2 })
    await client.insert('support.last_rows', { id: 4, body: 'four' })
    await inserted.found
    assert.deepEqual(events.flatMap(event => event.rows ?? []).map(row => String(row['body'])), ['two', 'three', 'four'])
  })

  test('the cells of an event have asString()', async t => {
    const { client, sql } = await withRows(t, 'support.cells')
    const updated = heard<ServerMessage>(event => event.change_type === 'update')
    await client.liveEvents(sql, updated.call)
    await client.update('support.cells', 1, { body: 'first' })
    const { rows, old_values } = await updated.found
    assert.deepEqual([rows?.[0]?.['body']?.asString(), old_values?.[0]?.['body']?.asString()], ['first', 'one'])
  })

  test('legacy events, keys, descriptors and logins', async () => {
    const client = createClient({ url: server().url, authProvider: () => ({ type: 'basic', user: 'root', password }) })
    await client.query('CREATE NAMESPACE IF NOT EXISTS support; CREATE USER TABLE support.events (id INT PRIMARY KEY, body TEXT)')
    await client.query("INSERT INTO support.events VALUES (1, 'one'), (2, 'two'), (3, 'three')")
    assert.equal(client.getAuthType(), 'jwt')
    const sql = 'SELECT id, body FROM support.events'
    const bodies = (rows: RowData[] = []) => rows.map(row => row['body']?.asString()).join()

    const events: ServerMessage[] = []
    const points: LiveCheckpoint[] = []
    const deleted = heard<ServerMessage>(event => event.change_type === 'delete')
    await client.liveEvents(sql, event => { events.push(event); deleted.call(event) }, { lastRows: 2, onCheckpoint: point => points.push(point) })
    assert.deepEqual([bodies(events.flatMap(event => event.rows ?? [])), points.length], ['two,three', 1])
    const change = heard<KalamChange>(({ type }) => type === 'delete')
    await client.subscribeRows('support.events', change.call)
    const keyed = heard<RowData[]>(rows => bodies(rows) === 'one,two')
    await client.live(sql, keyed.call, { getKey: ['id'] })
    await client.delete('support.events', 3)
    assert.equal(bodies((await deleted.found).old_values), 'three')
    assert.equal((await change.found).oldValues[0]?.cell('body').asString(), 'three')
    await keyed.found

    const descriptors = [
      createRawSqlLiveDescriptor('SELECT body FROM support.events ORDER BY id DESC;', { limit: 1 }),
      createLiveQueryDescriptor({ mode: 'sql', sourceSql: sql, getKey: 'id', projection: { orderBy: [{ column: 'id', direction: 'desc' }], limit: 1 } }),
    ]
    for (const descriptor of descriptors) {
      const controller = client.createLiveQueryController(descriptor)
      const live = heard<ControllerSnapshot<RowData>>(({ status }) => status === 'live')
      controller.subscribe(live.call)
      await controller.start()
      assert.equal(bodies((await live.found).rows), 'two')
    }

    await client.shutdown()
    const { refresh_token } = await client.login()
    assert.equal((await client.queryAll(sql)).length, 2)
    await client.shutdown()
    const expired = createClient({ url: server().url, authProvider: () => Auth.jwt('expired') })
    await expired.refreshToken(refresh_token as string)
    assert.equal((await expired.queryAll(sql)).length, 2)
    await expired.shutdown()

    const early = createClient({ url: server().url, auth: Auth.basic('root', password) })
    const batch = heard<ServerMessage>(event => event.type === MessageType.InitialDataBatch)
    await early.subscribeWithSql(sql, batch.call)
    assert.equal((await batch.found).rows?.[0]?.['id'], 1)
    await early.shutdown()
  })

  test('legacy descriptors accept any text, and never change a condition', () => {
    const words = ['SELECT', 'a', '"B c"', ',', 'FROM', 't', 'ORDER BY', 'DESC', 'LIMIT', '7', "'", '"', ';', '(', '\n', '$&', '--']
    let seed = 1
    const word = () => words[(seed = (seed * 48271) % 2147483647) % words.length]
    for (let i = 0; i < 1000; i++) {
      const noise = Array.from({ length: 1 + (i % 12) }, word).join(' ')
      try {
        createRawSqlLiveDescriptor(noise)
      } catch (error) {
        assert.equal((error as Error).name, 'LiveQueryDescriptorError', noise)
      }
      const rest = `FROM t WHERE a = '${noise.replaceAll("'", "''")}'`
      const { sql, subscriptionSql, projection } = createRawSqlLiveDescriptor(`SELECT a ${rest} ORDER BY b DESC LIMIT 7`)
      assert.deepEqual([sql, subscriptionSql, projection], [`SELECT a, b ${rest} ORDER BY b DESC LIMIT 7`, `SELECT a ${rest}`, { orderBy: [{ column: 'b', direction: 'desc' }], limit: 7 }])
    }
  })

  test('legacy helpers for credentials', async () => {
    assert.deepEqual([isAuthenticated(null), isAuthenticated(undefined), isAuthenticated(Auth.jwt('t')), buildAuthHeader(null)], [false, false, true, undefined])
    assert.deepEqual([Auth.basic('ann', 'x').user, LogLevel[LogLevel.Warn]], ['ann', 'Warn'])
    const pauses: number[] = []
    const busy = () => Promise.reject(Object.assign(new Error('busy'), { status: 503 }))
    await assert.rejects(resolveAuthProviderWithRetry(busy, { maxAttempts: 4, initialBackoffMs: 2, maxBackoffMs: 5, sleep: ms => Promise.resolve(void pauses.push(ms)) }), /busy/)
    assert.deepEqual(pauses, [2, 4, 5])
  })

  test('cells and ids of the first implementation', () => {
    const cell = KalamCellValue.from
    assert.deepEqual([cell(42).asString(), cell('99').asInt(), cell('abc').asInt(), cell(null).asBool(), cell('0').asBool()], ['42', 99, null, null, false])
    assert.deepEqual([cell('9007199254740993').asBigInt(), cell({ Utf8: 'x' }).asString(), cell('AQID').asBytes()], [9007199254740993n, 'x', Uint8Array.of(1, 2, 3)])
    assert.deepEqual([cell('1772964000000000').asDate()?.toISOString(), cell(1704067200000).asDate()?.getTime()], ['2026-03-08T10:00:00.000Z', 1704067200000])
    assert.deepEqual([cell(20573).asDateOnly()?.toISOString(), cell(45_296_123_456).asTimeString()], ['2026-04-30T00:00:00.000Z', '12:34:56.123456'])
    assert.equal(JSON.stringify({ seq: SeqId.from(42), cell: cell(null) }), '{"seq":42,"cell":null}')
    assert.ok(new init(server().url, 'root', password) instanceof KalamDBClient)
  })
}
