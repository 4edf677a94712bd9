import { KalamError } from './errors.js'
import { elementOf, typeName, type Column } from './values.js'

/** One column of ORDER BY. */
interface Term {
  readonly name: string
  readonly descending: boolean
  readonly nullsFirst: boolean
}

export interface Ordered {
  /** The text that the server takes: it refuses ORDER BY without LIMIT, as changes come in their own order. */
  readonly sql: string
  readonly terms: readonly Term[]
}

const term = String.raw`[\w".$]+(?:\s+(?:asc|desc))?(?:\s+nulls\s+(?:first|last))?`
const tail = new RegExp(String.raw`\border\s+by\s+(${term}(?:\s*,\s*${term})*)(\s+limit\s+\d+)?\s*;?\s*$`, 'i')

/** Reads the ORDER BY at the end of a live query. */
export function ordered(sql: string, sorted: boolean): Ordered {
  const found = tail.exec(sql)
  if (!found?.[1]) {
    if (!sorted && /\border\s+by\b/i.test(sql.replace(/'(?:''|[^'])*'|--.*/g, ''))) {
      throw new KalamError('UNSUPPORTED', 'A live query can only be ordered by columns, as in ORDER BY a, b DESC at its end. Use the sort option for another order')
    }
    return { sql, terms: [] }
  }
  const terms = found[1].split(',').map(part => {
    const [name = '', ...words] = part.trim().split(/\s+/)
    const rest = words.join(' ').toLowerCase()
    const descending = rest.startsWith('desc')
    return { name: name.replace(/^.*\.(?=[^.]+$)/, '').replace(/^"(.*)"$/, '$1'), descending, nullsFirst: rest.includes('nulls') ? rest.endsWith('first') : descending }
  })
  return { sql: found[2] ? sql : sql.slice(0, found.index), terms }
}

type Cells = readonly unknown[]
export type Compare = (a: Cells, b: Cells) => number

// Integers and decimals as text: the longer one is further from zero.
function digits(a: string, b: string): number {
  const sign = a.startsWith('-') ? -1 : 1
  return Number(a) - Number(b) || sign * (a.length - b.length || (a < b ? -1 : Number(a > b)))
}

type Order = (a: unknown, b: unknown) => number

/** Returns the order of a column's cells, with null last. Arrays are compared element by element. */
function orderOf(column: Column): Order {
  const { labels } = column
  const element = elementOf(column)
  const each = element && orderOf(element)
  const numeric = ['BigInt', 'Decimal', 'Numeric'].includes(typeName(column))
  return (a, b) => {
    if (a === null || b === null) return Number(a === null) - Number(b === null)
    if (each) {
      const [x, y] = [a as Cells, b as Cells]
      return x.slice(0, y.length).map((cell, i) => each(cell, y[i])).find(Boolean) ?? x.length - y.length
    }
    if (typeof a !== 'string' || typeof b !== 'string') return Number(a) - Number(b)
    return labels ? labels.indexOf(a) - labels.indexOf(b) : numeric ? digits(a, b) : a < b ? -1 : Number(a > b)
  }
}

/** Returns the order of rows: that of the query, and then that of the key. */
export function comparison(columns: readonly Column[], terms: readonly Term[], keys: readonly number[]): Compare {
  const position = ({ name }: Term) => {
    const at = /^\d+$/.test(name) ? Number(name) - 1 : columns.findIndex(c => c.name.toLowerCase() === name.toLowerCase())
    if (!columns[at]) throw new KalamError('UNSUPPORTED', `A live query must select the column ${name} to be ordered by it`)
    return at
  }
  const by = [...terms.map(position), ...keys].map((at, i) => ({ at, ...terms[i], compare: orderOf(columns[at] as Column) }))
  return (a, b) => {
    for (const { at, descending, nullsFirst, compare } of by) {
      const x = a[at]
      const y = b[at]
      if (x === y) continue
      if (x === null || y === null) return (x === null) === nullsFirst ? -1 : 1
      const order = compare(x, y)
      if (order) return descending ? -order : order
    }
    return 0
  }
}
