import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Kalam, type KalamOptions } from '@kalamdb/client'
import { offline, type Store } from '@kalamdb/client/offline'
import { tabs } from '@kalamdb/client/tabs'
import { KalamProvider, useLiveQueries, useLiveQuery } from '@kalamdb/react'
import { kalamCollectionOptions } from '@kalamdb/tanstack-db'
import { createCollection } from '@tanstack/db'
import { createElement } from 'react'
import { renderToString } from 'react-dom/server'
import { Proxy } from './proxy.js'
import type { Server } from './server.js'

interface Note {
  id: string
  body: string
}

/** A store in memory, as a user of another platform would write one. */
class Memory implements Store {
  readonly entries = new Map<string, unknown>()

  read(prefix: string): Promise<[string, unknown][]> {
    return Promise.resolve([...this.entries].filter(([key]) => key.startsWith(prefix)).sort(([a], [b]) => (a < b ? -1 : 1)).map(entry => structuredClone(entry)))
  }

  write(entries: readonly (readonly [string, unknown])[]): Promise<void> {
    for (const [key, value] of entries) {
      if (value === undefined) this.entries.delete(key)
      else this.entries.set(key, structuredClone(value))
    }
    return Promise.resolve()
  }

  clear(prefix: string): Promise<void> {
    for (const key of this.entries.keys()) if (key.startsWith(prefix)) this.entries.delete(key)
    return Promise.resolve()
  }
}

export function offlineTests(server: () => Server): void {
  test('writes show at once, wait for a network, and are done once', async () => {
    const proxy = await Proxy.start(server().port)
    const writer = server().client()
    await writer.execute("CREATE NAMESPACE IF NOT EXISTS kept; CREATE USER TABLE kept.notes (id BIGINT PRIMARY KEY, body TEXT, at TIMESTAMP DEFAULT NOW()); INSERT INTO kept.notes (id, body) VALUES (1, 'one')")
    const store = new Memory()
    // The first write is sent once its row has been seen, and its answer is lost, although the write was done.
    let lose = true
    let see = (): void => undefined
    const seen = new Promise<void>(resolve => { see = resolve })
    const fetching: KalamOptions['fetch'] = async (url, init) => {
      if (!lose || !(init.body as string | undefined)?.includes('INSERT')) return fetch(url, init)
      lose = false
      await seen
      await fetch(url, init)
      throw new TypeError('fetch failed')
    }
    const open = () => server().client({ namespace: 'kept', offline: offline(store), pingInterval: 300, maxRetryDelay: 300, fetch: fetching }, proxy.port)
    const first = open()
    const notes = first.live<Note>('SELECT id, body FROM notes ORDER BY id DESC LIMIT 3')
    const all = first.live<Note>('SELECT id, body FROM kept.notes')
    await Promise.all([notes.ready(), all.ready()])
    const insert = first.insert('notes', { id: 2n, body: 'two' })
    for await (const rows of first.live<Note>('SELECT id, body FROM kept.notes')) if (rows.length === 2) break
    assert.equal(all.getSnapshot().pending.size, 1)
    see()
    const { position } = await insert
    assert.ok(position)
    await all.reached(position)
    assert.equal(lose, false)
    await assert.rejects(first.insert('kept.notes', { id: 1, body: 'taken' }), /already exists/)
    // An attempt that the server has forgotten may have been done: the row is there.
    await first.write({ type: 'insert', table: 'notes', row: { id: 2, body: 'late' }, tried: Date.now() - 600_000 })
    assert.deepEqual(all.rows.map(row => row.body), ['one', 'two'])

    // What a closed page has left is sent by the next one, in its order.
    proxy.refuse()
    const lost = first.insert('kept.notes', { id: 3, body: 'three' })
    const changed = first.update('kept.notes', 3, { body: 'third' })
    for await (const rows of first.live<Note>('SELECT id, body FROM kept.notes')) if (rows[2]?.body === 'third') break
    first.close()
    await Promise.all([assert.rejects(lost, { code: 'CLOSED' }), assert.rejects(changed, { code: 'CLOSED' })])
    await writer.query('DELETE FROM kept.notes WHERE id = 1')
    const second = open()
    const again = second.live<Note>('SELECT id, body FROM kept.notes')
    assert.deepEqual((await again.ready())[0], { id: '1', body: 'one' }) // from the store: there is no network
    proxy.heal()
    for await (const rows of again) if (rows.map(row => row.body).join() === 'two,third' && again.getSnapshot().pending.size === 0) break
    await second.logout()
    assert.equal(store.entries.size, 0)
    assert.deepEqual((await writer.query('SELECT body FROM kept.notes ORDER BY id')).rows, [{ body: 'two' }, { body: 'third' }])
    writer.close()
    await proxy.stop()
  })

  test('an unsent write shows when an empty result arrives after it, from the server or from the store', async t => {
    const writer = server().client()
    t.after(() => { writer.close() })
    await writer.execute('CREATE NAMESPACE IF NOT EXISTS kept; CREATE USER TABLE kept.empty (id TEXT PRIMARY KEY, body TEXT)')
    const store = new Memory()
    const read = store.read.bind(store)
    // Timers fire in order, so the query is drawn once before it is loaded.
    store.read = prefix => new Promise(resolve => setTimeout(() => { resolve(read(prefix)) }))
    const noInsert: KalamOptions['fetch'] = (url, init) =>
      (init.body as string | undefined)?.includes('INSERT') ? Promise.reject(new TypeError('fetch failed')) : fetch(url, init)
    const shown: Record<string, boolean> = {}
    for (const id of ['server', 'store']) {
      const db = server().client({ offline: offline(store), fetch: noInsert })
      const live = db.live<Note>('SELECT id, body FROM kept.empty')
      const closed = assert.rejects(db.insert('kept.empty', { id, body: 'unsent' }), { code: 'CLOSED' })
      shown[id] = (await live.ready()).some(row => row.id === id)
      db.close()
      await closed
      for (const key of store.entries.keys()) if (key.includes('\0w\0')) store.entries.delete(key) // the next page adopts no write
    }
    assert.deepEqual(shown, { server: true, store: true })
  })

  test('a page that takes the copy over replaces it in one write', async t => {
    const writer = server().client()
    await writer.execute("CREATE NAMESPACE IF NOT EXISTS kept; CREATE USER TABLE kept.handed (id BIGINT PRIMARY KEY, body TEXT); INSERT INTO kept.handed VALUES (1, 'stays'), (2, 'goes')")
    const store = new Memory()
    const holds = (body: string) => [...store.entries.values()].some(value => Array.isArray(value) && value.includes(body))
    const first = server().client({ offline: offline(store) })
    await first.live<Note>('SELECT id, body FROM kept.handed').ready()
    first.close()
    assert.ok(holds('stays') && holds('goes'))
    await writer.execute('DELETE FROM kept.handed WHERE id = 2')

    // Another page has the lock at first, and then gives it up.
    const request = (_name: string, { ifAvailable }: LockOptions, granted: (lock: object | null) => unknown) => Promise.resolve(granted(ifAvailable ? null : {}))
    const before = Object.getOwnPropertyDescriptor(globalThis, 'navigator')
    Object.defineProperty(globalThis, 'navigator', { configurable: true, value: { locks: { request, query: () => Promise.resolve({}) } } })
    t.after(() => before ? Object.defineProperty(globalThis, 'navigator', before) : Reflect.deleteProperty(globalThis, 'navigator'))
    const write = store.write.bind(store)
    let missing = false // the page may be closed at any moment
    const replaced = new Promise<void>(resolve => {
      store.write = async entries => {
        missing ||= !holds('stays')
        await write(entries)
        if (holds('stays') && !holds('goes')) resolve()
      }
    })
    const second = server().client({ offline: offline(store) })
    second.live<Note>('SELECT id, body FROM kept.handed')
    await replaced
    second.close()
    writer.close()
    assert.equal(missing, false)
  })

  test('components render on a server, which opens nothing', () => {
    const db = new Kalam({ url: 'http://localhost:1', token: '', offline: offline(), tabs: tabs() }) // has no WebSocket either
    const Chat = () => {
      const { rows, state } = useLiveQuery('SELECT * FROM kept.notes')
      const { notes } = useLiveQueries({ queries: { notes: { table: 'kept.notes' } } })
      return createElement('p', null, `${state.status} ${notes.status} ${rows.length}`)
    }
    assert.equal(renderToString(createElement(KalamProvider, { client: db }, createElement(Chat))), '<p>loading loading 0</p>')
    db.close()
  })

  test('a collection of TanStack DB', async () => {
    const db = server().client()
    await db.execute("CREATE NAMESPACE IF NOT EXISTS kept; CREATE USER TABLE kept.todos (id TEXT PRIMARY KEY, body TEXT); INSERT INTO kept.todos VALUES ('a', 'one')")
    const todos = createCollection(kalamCollectionOptions<Note, string>({ client: db, table: 'kept.todos', getKey: row => row.id }))
    await todos.preload()
    assert.deepEqual(todos.toArray.map(row => row.body), ['one'])
    const insert = todos.insert({ id: 'b', body: 'two' })
    assert.equal(todos.get('b')?.body, 'two')
    await insert.isPersisted.promise
    assert.equal(todos.get('b')?.body, 'two')
    await todos.update('b', draft => { draft.body = 'changed' }).isPersisted.promise
    await todos.delete('a').isPersisted.promise
    assert.deepEqual(todos.toArray.map(row => row.body), ['changed'])
    assert.deepEqual((await db.query('SELECT id, body FROM kept.todos')).rows, [{ id: 'b', body: 'changed' }])
    await assert.rejects(todos.insert({ id: 'b2', body: 'x', extra: 1 } as Note).isPersisted.promise, /extra/)
    assert.equal(todos.size, 1)
    await todos.cleanup()
    db.close()
  })
}
