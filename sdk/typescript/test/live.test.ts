import assert from 'node:assert/strict'
import { once } from 'node:events'
import { after, before, test } from 'node:test'
import { Kalam, type Change, type LiveQuery, type Param, type Snapshot } from '@kalamdb/client'
import WebSocket from 'ws'
import { chatTests } from '../../ai/test/chat.js'
import { answerTests } from './answers.js'
import { Proxy } from './proxy.js'
import { Server } from './server.js'

interface Message {
  id: string
  room: string
  body: string
  n: number
}

let server: Server
let proxy: Proxy
/** Writes go past the proxy, so that its faults do not concern them. */
let writer: Kalam

before(async () => {
  server = await Server.start()
  proxy = await Proxy.start(server.port)
  writer = server.client()
  await writer.execute('CREATE NAMESPACE app')
})
after(async () => {
  writer.close()
  await proxy.stop()
  await server.stop()
})

const options = { pingInterval: 300, maxRetryDelay: 500 }
const client = () => server.client(options, proxy.port)

const table = async (name: string) => {
  await writer.execute(`CREATE USER TABLE app.${name} (id BIGINT PRIMARY KEY, room TEXT, body TEXT, n INT)`)
  return `app.${name}`
}

test('arrays and enums keep their values and their order', async () => {
  await writer.execute(`CREATE TYPE app.mood AS ENUM ('sad', 'ok', 'glad');
    CREATE USER TABLE app.moods (id INT PRIMARY KEY, m app.mood, n BIGINT[], days DATE[], raw BYTES[])`)
  const insert = (...values: Param[]) => writer.query('INSERT INTO app.moods VALUES ($1, $2, $3, $4, $5)', values)
  await insert(1, 'glad', [9007199254740993n, null], ['2026-01-02'], [Uint8Array.of(0, 255)])
  await insert(2, 'sad', [10], [], null)
  const db = client()
  const live = db.live<{ id: number }>('SELECT id, m, n, days, raw FROM app.moods WHERE m = ANY($1) ORDER BY m, n', [['sad', 'ok', 'glad']])
  await until(live, ({ rows }) => rows.length === 2)
  await insert(3, 'ok', null, null, null)
  await insert(4, 'sad', [9, 1], null, null)
  const { rows } = await until(live, snapshot => snapshot.rows.length === 4)
  db.close()
  assert.deepEqual(rows.map(row => row.id), [4, 2, 3, 1])
  assert.deepEqual(rows[3], { id: 1, m: 'glad', n: ['9007199254740993', null], days: ['2026-01-02'], raw: [Uint8Array.of(0, 255)] })
})

/** Waits until a live query shows what is wanted. */
function until<Row>(live: LiveQuery<Row>, wanted: (snapshot: Snapshot<Row>) => boolean): Promise<Snapshot<Row>> {
  return new Promise(resolve => {
    const look = () => {
      const snapshot = live.getSnapshot()
      if (!wanted(snapshot)) return
      stop()
      resolve(snapshot)
    }
    const stop = live.subscribe(look)
    look()
  })
}

const bodies = (rows: readonly Message[]) => rows.map(row => row.body)

test('rows are shown in order, and those that did not change stay the same objects', async () => {
  const t = await table('kept')
  await writer.query(`INSERT INTO ${t} VALUES (10, 'a', 'ten', 1), (9, 'a', 'nine', 2), (100, 'b', 'other', 3)`)
  const db = client()
  const live = db.live<Message>(`SELECT * FROM ${t} WHERE room = $1`, ['a'])
  const first = await live.ready()
  assert.deepEqual(first, [{ id: '9', room: 'a', body: 'nine', n: 2 }, { id: '10', room: 'a', body: 'ten', n: 1 }])
  const newestFirst = db.live<Message>(`SELECT * FROM ${t} ORDER BY n DESC`)
  assert.deepEqual(bodies(await newestFirst.ready()), ['other', 'nine', 'ten'])
  await writer.execute(`UPDATE ${t} SET body = 'changed' WHERE id = 9; DELETE FROM ${t} WHERE id = 100; INSERT INTO ${t} VALUES (11, 'a', NULL, 0)`)
  const { rows, status } = await until(live, s => s.rows.length === 3)
  assert.equal(status, 'live')
  assert.deepEqual(bodies(rows), ['changed', 'ten', null])
  assert.equal(rows[1], first[1])
  assert.deepEqual(bodies((await until(newestFirst, s => s.rows.length === 3 && s.rows[0]?.body === 'changed')).rows), ['changed', 'ten', null])
  db.close()
})

test('equal queries share a subscription, and all a connection', async () => {
  const t = await table('shared')
  const upgrades = proxy.upgrades
  const db = client()
  const all = [1, 1, 2].map(n => db.live(`SELECT * FROM ${t} WHERE n = $1`, [n]))
  await Promise.all(all.map(live => live.ready()))
  assert.equal(proxy.upgrades, upgrades + 1)
  const open = async () => (await writer.query(`SELECT live_id FROM system.live WHERE query LIKE '%${t}%'`)).count
  assert.equal(await open(), 2)
  all[0]?.close()
  await writer.query(`INSERT INTO ${t} VALUES (1, 'a', 'x', 1)`)
  await until(all[1] as LiveQuery<unknown>, s => s.rows.length === 1)
  db.close()
  while ((await open()) > 0);
})

test('the connection ends with the last live query, so that a program can end', { timeout: 60_000 }, async () => {
  const t = await table('ended')
  let closed = Promise.resolve([] as unknown[])
  class Socket extends WebSocket {
    constructor(url: string) {
      super(url)
      closed = once(this, 'close')
    }
  }
  const db = server.client({ WebSocket: Socket })
  for await (const rows of db.live(`SELECT * FROM ${t}`)) if (rows.length === 0) break
  await closed
  db.close()
})

test('each change arrives once and in order, however often the connection is lost', async () => {
  const t = await table('lossy')
  await writer.query(`INSERT INTO ${t} VALUES (0, 'a', 'first', 0)`)
  const db = client()
  const live = db.live<Message>(`SELECT * FROM ${t}`)
  await live.ready()
  const last = 75
  const write = async () => {
    for (let i = 1; i <= last; i++) {
      await writer.query(`INSERT INTO ${t} VALUES ($1, 'a', 'new', $1)`, [i])
      if (i % 3 === 0) await writer.query(`UPDATE ${t} SET body = 'edited' WHERE id = $1`, [i - 1])
      if (i % 5 === 0) await writer.query(`DELETE FROM ${t} WHERE id = $1`, [i - 2])
      if (i % 10 === 0) proxy.cut()
      if (i === 25) proxy.stall()
      if (i === 37) proxy.heal()
      if (i === 50) proxy.refuse()
      if (i === 62) proxy.heal()
    }
  }
  const done = write()
  const inserted: number[] = []
  const copy = new Map<string, Message>()
  const apply = ({ type, row }: Change<Message>) => {
    if (type === 'insert') inserted.push(row.n)
    assert.equal(copy.has(row.id), type !== 'insert', `${type} of ${row.id}`)
    if (type === 'delete') copy.delete(row.id)
    else copy.set(row.id, row)
  }
  for await (const changes of live.changes()) {
    changes.forEach(apply)
    if (copy.has(String(last)) && !copy.has(String(last - 2))) break
  }
  await done
  assert.deepEqual(inserted, Array.from({ length: last + 1 }, (_, i) => i))
  const { rows } = await writer.query<Message>(`SELECT id, room, body, n FROM ${t} ORDER BY id`)
  assert.deepEqual([...copy.values()].sort((a, b) => a.n - b.n), rows)
  db.close()
})

test('a server that was killed is found again, and the state says so', async () => {
  const t = await table('restarted')
  await writer.query(`INSERT INTO ${t} VALUES (1, 'a', 'one', 1), (2, 'a', 'two', 2)`)
  const db = client()
  const live = db.live<Message>(`SELECT * FROM ${t}`)
  const top = db.live<Message>(`SELECT id, body, n FROM ${t} ORDER BY n DESC LIMIT 1`)
  const count = db.live<{ n: string }>(`SELECT COUNT(*) AS n FROM ${t}`)
  const [rows, counted] = await Promise.all([live.ready(), count.ready(), top.ready()])
  await server.kill()
  const offline = await until(live, s => s.status === 'offline')
  assert.ok(offline.error)
  assert.equal(offline.rows, rows)
  await server.run()
  assert.equal((await until(live, s => s.status === 'live')).rows, rows)
  assert.equal((await until(count, s => s.status === 'live')).rows, counted)
  await writer.query(`INSERT INTO ${t} VALUES (3, 'a', 'three', 3)`)
  assert.equal((await until(live, s => s.rows.length === 3)).rows[0], rows[0])
  await until(top, s => s.rows.length === 1 && s.rows[0]?.body === 'three')
  await until(count, s => s.rows[0]?.n === '3')
  db.close()
})

test('what changed while the network was away arrives, deletes too', async () => {
  const t = await table('away')
  await writer.query(`INSERT INTO ${t} VALUES (1, 'a', 'one', 1), (2, 'a', 'two', 2)`)
  const db = client()
  const live = db.live<Message>(`SELECT * FROM ${t}`)
  const again = db.live<Message>(`SELECT * FROM ${t} WHERE n < 10`)
  await Promise.all([live.ready(), again.ready()])
  proxy.refuse()
  await until(live, s => s.status === 'offline')
  await writer.execute(`DELETE FROM ${t} WHERE id = 1; UPDATE ${t} SET body = 'changed'; INSERT INTO ${t} VALUES (3, 'a', 'three', 3)`)
  proxy.heal()
  assert.deepEqual(bodies((await until(live, s => s.rows.length === 2 && s.rows[1]?.id === '3')).rows), ['changed', 'three'])

  // Another table of the same name has nothing of the old one.
  proxy.refuse()
  await until(live, s => s.status === 'offline')
  await writer.execute(`DROP TABLE ${t}`)
  await table('away')
  await writer.query(`INSERT INTO ${t} VALUES (7, 'b', 'seven', 7)`)
  proxy.heal()
  assert.deepEqual(bodies((await until(live, s => s.rows[0]?.id === '7')).rows), ['seven'])
  assert.deepEqual(bodies((await until(again, s => s.rows[0]?.id === '7')).rows), ['seven'])
  db.close()
})

test('a text that grows is joined, whatever is lost on the way', async () => {
  const t = await table('growing')
  await writer.query(`INSERT INTO ${t} VALUES (1, 'a', '', 0)`)
  const db = client()
  const live = db.live<Message>(`SELECT id, body FROM ${t}`)
  await live.ready()
  let text = ''
  for (let i = 0; i < 24; i++) {
    const word = ['wörd ', '🙂', '"\\ ', 'مرحبا '][i % 4] ?? ''
    text += word
    await writer.query(`UPDATE ${t} SET body = APPEND(body, $1) WHERE id = 1`, [word])
    if (i % 8 === 5) proxy.cut()
  }
  await until(live, s => s.rows[0]?.body === text)
  db.close()
})

test('rows come in batches, and columns may be added', async () => {
  const t = await table('large')
  const live = client().live<Message & { extra?: string }>(`SELECT * FROM ${t}`)
  await live.ready()
  proxy.refuse()
  await writer.query(`INSERT INTO ${t} SELECT i, 'a', 'b', i FROM generate_series(1, 2500) AS s(i)`)
  proxy.heal()
  const { rows } = await until(live, s => s.rows.length === 2500)
  assert.deepEqual(rows.map(row => row.n), Array.from({ length: 2500 }, (_, i) => i + 1))
  await writer.query(`ALTER TABLE ${t} ADD COLUMN extra TEXT DEFAULT 'x'`)
  await writer.query(`UPDATE ${t} SET body = 'c' WHERE id = 2500`)
  await until(live, s => s.rows.length === 2500 && s.rows[0]?.extra === 'x' && s.rows[2499]?.body === 'c')
  live.close()
})

test('a reload that loses its connection does not resume from the incomplete rows', async () => {
  const t = await table('reloaded')
  await writer.query(`INSERT INTO ${t} (id) VALUES (1)`)
  let cuts = false
  class Failing extends WebSocket {
    override emit(event: string, ...args: unknown[]): boolean {
      if (event !== 'message' || !cuts || !String(args[0]).includes('"initial_data_batch"')) return super.emit(event, ...args)
      cuts = false
      this.terminate()
      return true
    }
  }
  const db = server.client({ WebSocket: Failing })
  const live = db.live<{ extra?: string }>(`SELECT * FROM ${t}`)
  await live.ready()
  cuts = true
  await writer.query(`ALTER TABLE ${t} ADD COLUMN extra TEXT DEFAULT 'x'`)
  await until(live, s => s.rows[0]?.extra === 'x')
  assert.equal(cuts, false)
  db.close()
})

test('tables without a key', async () => {
  await writer.execute("CREATE USER TABLE app.keyless (a TEXT, b INT); INSERT INTO app.keyless VALUES ('x', 1), ('x', 1), ('y', 2)")
  const db = client()
  const live = db.live<{ a: string; b: number }>('SELECT * FROM app.keyless ORDER BY b')
  await live.ready()
  await writer.execute("UPDATE app.keyless SET b = 3 WHERE a = 'y'; UPDATE app.keyless SET b = 0 WHERE a = 'y'; DELETE FROM app.keyless WHERE a = 'x'")
  await until(live, s => JSON.stringify(s.rows) === '[{"a":"y","b":0}]')
  db.close()
})

test('a query that cannot run fails with the reason', async () => {
  const t = await table('refused')
  const db = client()
  await assert.rejects(db.live(`SELECT * FROM ${t} WHERE`).ready(), { code: 'INVALID_SQL' })
  await assert.rejects(db.live('SELECT * FROM app.nothing').ready(), { code: 'NOT_FOUND' })
  await assert.rejects(db.live(`SELECT id FROM ${t} ORDER BY n`).ready(), /must select the column n/)
  assert.throws(() => db.live(`SELECT id FROM ${t} ORDER BY lower(body) LIMIT 3`), /sort option/)
  const closed = db.live(`SELECT * FROM ${t}`)
  closed.close()
  await assert.rejects(closed.ready(), { code: 'CLOSED' })
  for await (const rows of db.live(`SELECT * FROM ${t}`)) {
    assert.deepEqual(rows, [])
    db.close() // ends the loop
  }
  assert.throws(() => db.live(`SELECT * FROM ${t}`), { code: 'CLOSED' })
  const wrong = server.client({ password: 'wrong' }, proxy.port).live(`SELECT * FROM ${t}`)
  await assert.rejects(wrong.ready(), { status: 401 })
  assert.equal(wrong.status, 'failed')
})

test('a query that an administrator ends does not come back', async () => {
  const t = await table('killed')
  const db = client()
  const live = db.live(`SELECT * FROM ${t}`)
  await live.ready()
  const { rows } = await writer.query<{ live_id: string }>(`SELECT live_id FROM system.live WHERE query LIKE '%${t}%'`)
  await writer.query(`KILL LIVE QUERY '${rows[0]?.live_id}'`)
  assert.match((await until(live, s => s.status === 'failed')).error?.message ?? '', /administrator/)
  db.close()
})

test('a new token is asked for when the old one ends', async () => {
  const t = await table('tokens')
  await writer.query("CREATE USER eve WITH PASSWORD 'for-Tests-only-2' ROLE user")
  const post = async (path: string, headers: Record<string, string>, body: object) => {
    const response = await fetch(server.url + path, { method: 'POST', headers: { 'Content-Type': 'application/json', ...headers }, body: JSON.stringify(body) })
    return (await response.json()) as { access_token: string }
  }
  let token = ''
  let asked = 0
  const login = async () => {
    asked++
    return (token = (await post('/v1/api/auth/login', {}, { user: 'eve', password: 'for-Tests-only-2' })).access_token)
  }
  const db = new Kalam({ ...options, url: `http://127.0.0.1:${proxy.port}`, WebSocket, token: login })
  const eve = new Kalam({ ...options, url: `http://127.0.0.1:${proxy.port}`, WebSocket, token: login })
  const live = db.live<Message>(`SELECT * FROM ${t}`)
  await live.ready()
  assert.equal(asked, 1)
  await post('/v1/api/auth/logout', { Authorization: `Bearer ${token}` }, {})
  await until(live, () => asked === 2) // the logout ends the subscription, which logs in again
  await eve.query(`INSERT INTO ${t} VALUES (1, 'a', 'mine', 1)`)
  assert.deepEqual(bodies((await until(live, s => s.rows.length === 1)).rows), ['mine'])
  assert.equal(asked, 3)
  db.close()
})

answerTests(() => server)
chatTests(() => server)
