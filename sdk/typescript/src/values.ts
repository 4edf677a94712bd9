import { KalamError } from './errors.js'

/** A value for $1, $2, …. Objects are sent as JSON. */
export type Param = string | number | bigint | boolean | null | Date | Uint8Array | readonly unknown[] | { readonly [name: string]: unknown }

/** A column of a result. */
export interface Column {
  readonly name: string
  /** BigInt, Text, Timestamp, …, {Decimal: {precision, scale}}, {Array: 'Text'} or {Enum: 'app.mood'}. */
  readonly data_type: string | Readonly<Record<string, unknown>>
  readonly flags?: readonly string[]
  /** The values of an enum, or of the enum in an array, in their order. */
  readonly labels?: readonly string[]
}

/** Functions that make your values of ours, by type: `{ BigInt, Timestamp: t => new Date(t) }`. */
export type Types = Readonly<Record<string, (value: never) => unknown>> | ((cell: unknown) => unknown)

export const typeName = (column: Column): string =>
  typeof column.data_type === 'string' ? column.data_type : (Object.keys(column.data_type)[0] ?? '')

/** Returns the column of an array's elements, and undefined for any other column. */
export function elementOf(column: Column): Column | undefined {
  const type = (column.data_type as { Array?: Record<string, unknown> }).Array
  return type && { ...column, data_type: type }
}

const day = 86_400_000

/** Microseconds since 1970 as ISO text with all six digits, so that texts sort as the moments do. */
export function moment(us: number): string {
  const ms = Math.floor(us / 1000)
  return new Date(ms).toISOString().slice(0, -1) + String(us - ms * 1000).padStart(3, '0') + 'Z'
}

// Integers of 64 bits and decimals arrive as text, and stay text: a JavaScript number would round them.
const readers: Record<string, (value: never) => unknown> = {
  Timestamp: moment,
  DateTime: moment,
  Date: (days: number) => new Date(days * day).toISOString().slice(0, -14),
  Time: (us: number) => moment(us).slice(11, -1),
  Bytes: (list: number[]) => Uint8Array.from(list),
  Float: Number, // NaN and infinity arrive as text
  Double: Number,
}

const documents: Record<string, (text: string) => unknown> = { Json: JSON.parse, File: JSON.parse }

/** Returns the function that makes a value of a column's cell. */
export function reader(column: Column, types: Types = {}): (cell: unknown) => unknown {
  if (typeof types === 'function') return types
  const name = typeName(column)
  const element = elementOf(column)
  const each = element && reader(element, types)
  const ours = (each ? (cells: unknown[]) => cells.map(each) : readers[name]) as ((cell: unknown) => unknown) | undefined
  const yours = (types[name] ?? documents[name]) as ((value: unknown) => unknown) | undefined
  return cell => {
    if (cell === null || cell === undefined) return null
    const value = ours ? ours(cell) : cell
    return yours ? yours(value) : value
  }
}

const us = (value: unknown) => (value instanceof Date ? value.getTime() : Date.parse(String(value))) * 1000

// What the server would send for a value that was written.
const writers: Record<string, (value: never) => unknown> = {
  BigInt: String,
  Decimal: String,
  Numeric: String,
  Int: Number,
  SmallInt: Number,
  Timestamp: us,
  DateTime: us,
  Date: (value: unknown) => Math.floor(us(value) / 1000 / day),
  Time: (value: string) => us(`1970-01-01T${value}Z`),
  Bytes: (value: Uint8Array) => [...value],
  Json: (value: unknown) => (typeof value === 'string' ? value : JSON.stringify(value)),
}

/** Makes a cell of a value that was written, for as long as the server has not sent it. */
export function cellOf(value: unknown, column: Column): unknown {
  const element = elementOf(column)
  if (element && Array.isArray(value)) return value.map(part => cellOf(part, element))
  const write = writers[typeName(column)] as ((value: unknown) => unknown) | undefined
  return value === undefined || value === null ? null : write ? write(value) : value
}

const wrong = (number: number, what: string) => new KalamError('INVALID_PARAMETER', `Parameter $${number} ${what}`)

const hex = (bytes: Uint8Array) => '\\x' + Array.from(bytes, b => b.toString(16).padStart(2, '0')).join('')

/** Writes JSON, with long integers as text. */
export const json = (value: unknown): string => JSON.stringify(value, (_, part: unknown) => (typeof part === 'bigint' ? String(part) : part))

/** What a parameter is sent as: text, or digits, true, false and null. */
function plain(value: unknown, number: number): string | { raw: string } {
  switch (typeof value) {
    case 'string':
      return value
    case 'number':
      return Number.isFinite(value) ? { raw: Object.is(value, -0) ? '-0.0' : String(value) } : String(value)
    case 'bigint':
    case 'boolean':
      return { raw: String(value) }
    case 'object':
      if (value === null) return { raw: 'null' }
      if (value instanceof Date) {
        if (isNaN(value.getTime())) throw wrong(number, 'is an invalid date')
        return value.toISOString()
      }
      if (value instanceof Uint8Array) return hex(value)
      return json(value)
    default:
      throw wrong(number, value === undefined ? 'is undefined. Pass null for NULL' : `is a ${typeof value}, which has no SQL type`)
  }
}

/** Writes parameters as a JSON array, numbers with all their digits. */
export function encodeParams(params: readonly Param[]): string {
  const one = (value: unknown, number: number): string => {
    const sent = plain(value, number)
    return typeof sent === 'string' ? JSON.stringify(sent) : sent.raw
  }
  const list = params.map((value, i) =>
    Array.isArray(value) && !value.some(part => typeof part === 'object' && part !== null && !(part instanceof Date || part instanceof Uint8Array))
      ? `[${value.map(part => one(part, i + 1)).join()}]`
      : one(value, i + 1),
  )
  return `[${list.join()}]`
}

// Texts, names and comments may hold a $1 that is none. E'…' has escapes, $tag$…$tag$ none.
const token = /\b[eE]'(?:\\[^]|''|[^'\\])*'|'(?:''|[^'])*'|"(?:""|[^"])*"|--.*|\/\*[^]*?\*\/|\$([A-Za-z_]\w*|)\$[^]*?\$\1\$|\$(\d+)/g

/** Puts parameters into a text as literals: the wire of live queries has no place for them. */
export function inline(sql: string, params: readonly Param[]): string {
  if (params.length === 0) return sql
  const used = new Set<number>()
  const text = sql.replace(token, (found: string, _tag: unknown, digits?: string) => {
    if (found.startsWith('/*') && found.includes('/*', 2)) throw new KalamError('INVALID_SQL', 'A live query with parameters cannot contain nested comments')
    if (!digits) return found
    const number = Number(digits)
    const value = params[number - 1]
    if (number < 1 || number > params.length) throw new KalamError('INVALID_PARAMETER', `The query uses $${number}, but ${params.length} parameters were given`)
    used.add(number)
    const sent = plain(value, number)
    // The parentheses keep "-$1" from becoming a comment.
    return typeof sent === 'string' ? `'${sent.replaceAll("'", "''")}'` : `(${sent.raw})`
  })
  if (used.size < params.length) throw new KalamError('INVALID_PARAMETER', `${params.length} parameters were given, but the query uses ${used.size}`)
  return text
}
