// Builds and tests a copy of the packages with the versions in oldest.json: the oldest peers that the packages accept,
// and versions of other libraries that go with those. Everything else stays as in the lock file.
// typescript/test/peers.test.ts holds the peer ranges to that list.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'

// The tests that use a peer. The pages of the other browser tests have form actions, which need React 19.
const usesPeer = /AI SDK|LangGraph|OpenAI Agents|resumable-stream|TanStack DB|React hooks|components render/
const suites = ['adapters', 'live', 'package', 'query'].map(name => `.test/${name}.test.mjs`)

const read = path => JSON.parse(readFileSync(path, 'utf8'))
const run = (program, ...args) => execFileSync(program, args, { stdio: 'inherit' })

const oldest = read('oldest.json')
const copy = mkdtempSync(join(tmpdir(), 'kalamdb-oldest-'))
try {
  const filter = path => !['node_modules', 'dist', '.test'].includes(basename(path))
  for (const folder of ['sdk', 'examples']) cpSync(`../${folder}`, join(copy, folder), { recursive: true, filter })
  process.chdir(join(copy, 'sdk'))

  // Only the root asks for these versions, so that all packages share one copy of each.
  const root = read('package.json')
  writeFileSync('package.json', JSON.stringify({ ...root, devDependencies: { ...root.devDependencies, ...oldest } }))
  for (const path of root.workspaces.map(folder => `${folder}/package.json`)) {
    const manifest = read(path)
    for (const name of Object.keys(oldest)) delete manifest.devDependencies?.[name]
    writeFileSync(path, JSON.stringify(manifest))
  }
  // npm would keep the locked versions, and then report that their peers conflict with the older ones.
  const lock = read('package-lock.json')
  for (const name of Object.keys(oldest)) delete lock.packages[`node_modules/${name}`]
  writeFileSync('package-lock.json', JSON.stringify(lock))
  run('npm', 'install', '--no-audit', '--no-fund', '--loglevel=error')
  for (const [name, version] of Object.entries(oldest)) {
    assert.equal(read(`node_modules/${name}/package.json`).version, version.split('@').at(-1), name)
  }

  run('npm', 'run', '--silent', 'build') // checks the packages' sources against the peers' types
  run(process.execPath, 'build.js', 'test')
  run(process.execPath, '--test', '--test-force-exit', `--test-name-pattern=${usesPeer.source}`, ...suites)
} finally {
  rmSync(copy, { recursive: true, force: true })
}
