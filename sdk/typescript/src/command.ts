#!/usr/bin/env node
import { Kalam } from './client.js'
import { KalamError } from './errors.js'
import { quoted } from './source.js'
import { elementOf, typeName, type Column } from './values.js'

const usage = `npx @kalamdb/client types [namespace …] > src/tables.ts

Prints a TypeScript row type for every table, or for the tables in the given namespaces.
Set KALAMDB_USER and KALAMDB_PASSWORD, or KALAMDB_TOKEN. KALAMDB_URL is the server's address (default http://localhost:8080).`

interface Table {
  readonly table_schema: string
  readonly table_name: string
}

/** What the client makes of a column's cells; BIGINT, DECIMAL, texts and moments are text. */
const types: Record<string, string> = {
  SmallInt: 'number',
  Int: 'number',
  Float: 'number',
  Double: 'number',
  Boolean: 'boolean',
  Bytes: 'Uint8Array',
  Embedding: 'number[]',
  Json: 'unknown',
  File: 'unknown',
}

/** Columns that every table has. */
const system = ['_seq', '_deleted', '_updated']

const word = (name: string) => name.replace(/(?:^|[^\p{L}\p{N}]+)(\p{L}|\p{N}|$)/gu, (_, first: string) => first.toUpperCase())
const member = (name: string) => (/^[A-Za-z_]\w*$/.test(name) ? name : JSON.stringify(name))

/** Writes an interface for each table, a union for each enum, and an interface that finds the rows by the name of their table. So does kalam schema gen: test/types.txt is what both write. */
async function declare(db: Kalam, tables: readonly Table[]): Promise<string> {
  const names = new Set(['Tables'])
  const interfaces: string[] = []
  const members: string[] = []
  const unions = new Map<string, string>()
  const free = (object: string): string => {
    let name = word(object).replace(/^(?=\p{N})/u, '_')
    while (names.has(name)) name += '_' // app.a_b and app_a.b
    names.add(name)
    return name
  }
  const typeOf = (column: Column): string => {
    const element = elementOf(column)
    if (element) return `${typeOf(element)}[]`
    if (!column.labels) return types[typeName(column)] ?? 'string'
    const { Enum } = column.data_type as { Enum: string }
    const name = unions.get(Enum) ?? free(Enum)
    if (!unions.has(Enum)) interfaces.push(`export type ${name} = ${column.labels.map(label => JSON.stringify(label)).join(' | ') || 'never'}\n`)
    unions.set(Enum, name)
    return name
  }
  for (const { table_schema, table_name } of tables) {
    const name = free(`${table_schema}_${table_name}`)
    const { columns } = await db.query(`SELECT * FROM ${quoted(table_schema)}.${quoted(table_name)} LIMIT 0`)
    const lines = columns.filter(column => !system.includes(column.name)).map(column => {
      const type = typeOf(column)
      return `  ${member(column.name)}: ${type}${column.flags?.includes('nn') || type === 'unknown' ? '' : ' | null'}\n`
    })
    interfaces.push(`export interface ${name} {\n${lines.join('')}}\n`)
    members.push(`  ${JSON.stringify(`${table_schema}.${table_name}`)}: ${name}\n`)
  }
  return ["// The rows of KalamDB's tables. Made by kalam schema gen or npx @kalamdb/client types.\n", ...interfaces, `export interface Tables {\n${members.join('')}}\n`].join('\n')
}

async function main([command, ...namespaces]: string[]): Promise<void> {
  const { KALAMDB_URL: url = 'http://localhost:8080', KALAMDB_USER: user, KALAMDB_PASSWORD: password, KALAMDB_TOKEN: token } = process.env
  if (command !== 'types' || (token === undefined && (user === undefined || password === undefined))) {
    console.error(usage)
    process.exitCode = 2
    return
  }
  const db = new Kalam(token === undefined ? { url, user: user ?? '', password: password ?? '' } : { url, token })
  const { rows } = await db.query<Table>(`SELECT table_schema, table_name FROM information_schema.tables
    WHERE table_schema NOT IN ('system', 'information_schema', 'pg_catalog') AND table_name NOT LIKE '\\_kalam\\_%' ORDER BY table_schema, table_name`)
  const missing = namespaces.find(name => !rows.some(row => row.table_schema === name))
  if (missing !== undefined) throw new KalamError('NOT_FOUND', `There is no table in the namespace ${missing}`)
  process.stdout.write(await declare(db, rows.filter(row => namespaces.length === 0 || namespaces.includes(row.table_schema))))
}

main(process.argv.slice(2)).catch((error: unknown) => {
  console.error(error instanceof Error ? error.message : error)
  process.exitCode = 1
})
