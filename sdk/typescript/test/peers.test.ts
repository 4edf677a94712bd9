// A peer range may name only versions that are tested. make test-peers runs the oldest ones, which oldest.json lists,
// and make test-sdk runs the newest ones, which the lock file lists.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'

interface Manifest {
  name?: string
  version: string
  workspaces?: string[]
  peerDependencies?: Record<string, string>
}

const read = (path: string): unknown => JSON.parse(readFileSync(path, 'utf8'))
const major = (version: string) => Number.parseInt(version)

const locked = (read('package-lock.json') as { packages: Record<string, Manifest> }).packages
const oldest = read('oldest.json') as Record<string, string>
const packages = ((read('package.json') as Manifest).workspaces ?? []).map(folder => read(`${folder}/package.json`) as Manifest)

/** Returns the range that the tests cover: one part for the peer itself, and one for each npm alias of it. */
function testedRange(peer: string): string {
  const own = packages.find(({ name }) => name === peer)
  if (own) return `^${own.version}`
  const parts = Object.entries(oldest).filter(([name, version]) => name === peer || version.startsWith(`npm:${peer}@`))
  return parts.map(([name, version]) => {
    const from = version.replace(`npm:${peer}@`, '')
    const to = locked[`node_modules/${name}`]?.version ?? assert.fail(`${name} is not in the lock file`)
    return major(from) > 0 && major(from) === major(to) ? `^${from}` : `>=${from} <${major(to) + 1}`
  }).join(' || ')
}

for (const { name, peerDependencies } of packages) {
  if (!peerDependencies) continue
  test(`the peer ranges of ${name} go from the oldest tested version to the newest tested major version`, () => {
    assert.deepEqual(peerDependencies, Object.fromEntries(Object.keys(peerDependencies).map(peer => [peer, testedRange(peer)])))
  })
}
