import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { text } from 'node:stream/consumers'
import { after, before, describe, test } from 'node:test'
import { Kalam } from '@kalamdb/client'
import { build as bundle } from 'esbuild'
import type { Browser, Page } from 'playwright-core'
import { build, createServer, preview, type PreviewServer } from 'vite'
import { chromiumPath, launch } from './chromium.js'
import { Proxy } from './proxy.js'
import { password, Server } from './server.js'

const templates = '../cli/internal/templates/files'
const phone = { width: 360, height: 640 }

/** Builds an application and serves it with its backend. */
async function serve(root: string, name: string): Promise<{ vite: PreviewServer; url: string }> {
  const config = { root, logLevel: 'error', build: { outDir: resolve(`.test/examples/${name}`), emptyOutDir: true }, preview: { port: 0 } } as const
  await build(config)
  const vite = await preview(config)
  return { vite, url: vite.resolvedUrls?.local[0] ?? '' }
}

async function submit(page: Page, field: string, value: string): Promise<void> {
  await page.fill(`[name=${field}]`, value)
  await page.press(`[name=${field}]`, 'Enter')
}

// The examples and the templates of kalam init under bad conditions: a wrong clock, no network, a small screen, an edit.
describe('examples and templates', { skip: chromiumPath() ? false : 'needs chromium (Debian: apt-get install chromium)' }, () => {
  let server: Server
  let proxy: Proxy
  let chrome: Browser

  before(async () => {
    server = await Server.start()
    proxy = await Proxy.start(server.port)
    chrome = await launch()
    const db = server.client({ namespace: 'my_app' })
    await db.execute(`CREATE NAMESPACE my_app; CREATE USER app WITH OAUTH ROLE service; ${readFileSync(`${templates}/chat/schema.sql`, 'utf8')}`)
    const { key } = await db.post<{ key: string }>('/v1/api/auth/keys', { user: 'app', name: 'test' })
    db.close()
    const url = `http://127.0.0.1:${proxy.port}`
    Object.assign(process.env, { KALAMDB_URL: url, KALAMDB_PASSWORD: password, KALAM_URL: url, KALAM_NAMESPACE: 'my_app', KALAM_TOKEN: key })
  })

  after(async () => {
    await chrome.close()
    await proxy.stop()
    await server.stop()
  })

  /** Opens a page on a phone of its own, whose clock is wrong by some hours. */
  async function visit(url: string, hours = 0): Promise<Page> {
    const context = await chrome.newContext({ viewport: phone })
    context.setDefaultTimeout(120_000)
    if (hours) await context.clock.setSystemTime(Date.now() + hours * 3_600_000)
    const page = await context.newPage()
    await page.goto(url)
    return page
  }

  async function assertNoUserDDL(namespace: string): Promise<void> {
    const db = server.client()
    const { access_token: token } = await db.post<{ access_token: string }>('/v1/api/auth/token', { user: 'eve', create: true })
    const eve = new Kalam({ url: server.url, token })
    await assert.rejects(eve.query(`CREATE USER TABLE ${namespace}.tags (id INT)`), /user_ddl/)
    eve.close()
    db.close()
  }

  for (const [name, root, namespace] of [['example', '../examples/chat', 'rooms'], ['template', `${templates}/chat`, 'my_app']] as const) {
    test(`the chat ${name} orders messages by the server's clock, and fits a phone without a connection`, async t => {
      const { vite, url } = await serve(root, `chat-${name}`)
      const [ahead, behind] = [await visit(url, 2), await visit(url, -2)]
      t.after(async () => {
        proxy.heal()
        await Promise.all([ahead.context().close(), behind.context().close(), vite.close()])
      })
      await submit(ahead, 'name', 'ann')
      await submit(behind, 'name', 'bob')

      await t.test('a reply stands below its question', async () => {
        await submit(ahead, 'body', 'question')
        await behind.waitForSelector('li :text("question")')
        await submit(behind, 'body', 'reply')
        await ahead.waitForSelector('li :text("reply")')
        assert.deepEqual(await ahead.locator('li p').allTextContents(), ['question', 'reply'])
      })

      await submit(ahead, 'room', 'A room with a name too long for a phone')
      await ahead.waitForSelector('h2:has-text("too long")')
      await ahead.waitForSelector(':text("No messages yet")')
      proxy.refuse()
      await ahead.getByText(/Offline|:\/\//).first().waitFor() // the page has noticed, in the right way or the wrong one
      for (const body of ['one', 'two', 'three']) await submit(ahead, 'body', body)
      await ahead.waitForSelector('li :text("three")')
      await t.test('unsent messages keep their order', async () => {
        assert.deepEqual(await ahead.locator('li p').allTextContents(), ['one', 'two', 'three'])
      })
      await t.test('the page says that it is offline, and shows no URL', async () => {
        assert.doesNotMatch(await ahead.innerText('body'), /:\/\//)
        await ahead.waitForSelector('[role=status]:has-text("Offline")')
      })
      await t.test('the title takes one line, and the page is as wide as the screen', async () => {
        const height = (await ahead.locator('h2').boundingBox())?.height ?? Infinity
        assert.ok(height < 40, `the title is ${height} pixels high`)
        assert.equal(await ahead.evaluate(() => document.documentElement.scrollWidth), phone.width)
      })
      await assertNoUserDDL(namespace)
    })
  }

  test('the todo list opens offline after a single visit', async () => {
    const { vite, url } = await serve('../examples/todo', 'todo')
    const first = await visit(url)
    await first.waitForSelector('[data-status=live]')
    await first.evaluate(async () => { // the page's files and the list are saved a moment after they are shown
      const result = <T>(request: IDBRequest<T>) => new Promise<T>(resolve => { request.onsuccess = () => { resolve(request.result) } })
      const disk = await result(indexedDB.open('kalamdb'))
      const saved = async () => JSON.stringify(await result(disk.transaction('kept').objectStore('kept').getAll())).includes('data_type')
      const ready = async () => (await caches.match('/', { ignoreVary: true })) && saved()
      const giveUp = Date.now() + 120_000 // the second visit then fails, and shows what is missing
      while (!(await ready()) && Date.now() < giveUp) await new Promise(resolve => setTimeout(resolve, 20))
      disk.close()
    })
    await first.close()
    await vite.close()
    const second = await first.context().newPage()
    await second.goto(url + '?from=bookmark')
    await submit(second, 'title', 'Bread')
    await second.waitForSelector('li:has-text("Bread")')
    await second.context().close()
    await assertNoUserDDL('todo')
  })

  test("after an edit of the chat's backend, only the new assistant answers", async t => {
    const root = resolve('.test/examples/edited')
    cpSync('../examples/chat', root, { recursive: true, filter: path => !/node_modules|dist/.test(path) })
    const vite = await createServer({ root, logLevel: 'error', server: { port: 0, watch: null }, optimizeDeps: { noDiscovery: true } })
    const db = server.client()
    t.after(async () => {
      db.close()
      await vite.close()
    })
    await vite.listen()
    const models = `${root}/backend/models.ts`
    writeFileSync(models, readFileSync(models, 'utf8').replace(/const text = `You asked.*/, "const text = 'edited'"))
    await vite.restart()
    for (let i = 0; i < 8; i++) {
      await db.query("INSERT INTO rooms.messages (id, room, author, body) VALUES ($1, 'Edits', 'ann', '@ai hello')", [`edit ${i}`])
      for await (const [answer] of db.live<{ body: string }>("SELECT id, body FROM rooms.messages WHERE id = $1 AND status = 'done'", [`answer to edit ${i}`])) {
        if (!answer) continue
        assert.equal(answer.body, 'edited')
        break
      }
    }
  })

  test('a program of the agent template says when its address leads nowhere', async t => {
    const outfile = '.test/examples/ask.program'
    await bundle({ entryPoints: [`${templates}/agent/src/ask.ts`], outfile, bundle: true, packages: 'external', format: 'esm', platform: 'node', logLevel: 'error' })
    proxy.refuse()
    t.after(() => { proxy.heal() })
    const ask = spawn(process.execPath, ['--input-type=module', '--eval', readFileSync(outfile, 'utf8')], { stdio: ['ignore', 'ignore', 'pipe'] })
    const [said] = await Promise.all([text(ask.stderr), once(ask, 'exit')])
    assert.match(said, /Cannot use KalamDB at http:\/\/127\.0\.0\.1:\d+.*Is kalam dev running\?/s)
    assert.equal(ask.exitCode, 1)
  })
})
