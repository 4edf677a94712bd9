/** What went wrong, as the server said it. Codes of this package are NETWORK, TIMEOUT, CLOSED, LOGGED_OUT, LAGGED, OUTBOX_FULL, STOPPED, INVALID_PARAMETER, UNSUPPORTED, NO_TOKEN and NO_WEBSOCKET. */
export class KalamError extends Error {
  override readonly name = 'KalamError'
  // The constructor sets these fields. "declare" keeps a second list of them out of the bundle.
  declare readonly code: string
  /** PostgreSQL's code of the error, such as 23505 for a key that is taken and 40001 for a conflict. */
  declare readonly sqlstate: string | undefined
  /** What is wrong, more exactly than code says it: Conflict, UniqueViolation, TableNotFound. */
  declare readonly reason: string | undefined
  /** The status of the HTTP answer, if there was one. */
  declare readonly status: number | undefined
  /** Where in the SQL text the fault is; both count from 1. */
  declare readonly line: number | undefined
  declare readonly column: number | undefined
  /** The same place as a number of characters from the text's beginning, which is 1. */
  declare readonly position: number | undefined
  /** Whether the same call may succeed later. */
  declare readonly retryable: boolean
  /** How many milliseconds to wait before that. */
  declare readonly retryAfter: number | undefined

  constructor(code: string, message: string, more: ErrorDetails = {}) {
    super(message, more.cause === undefined ? undefined : { cause: more.cause })
    this.code = code
    this.sqlstate = more.sqlstate
    this.reason = more.reason
    this.status = more.status
    this.line = more.line
    this.column = more.column
    this.position = more.position
    this.retryable = more.retryable ?? false
    this.retryAfter = more.retryAfter
  }
}

export interface ErrorDetails {
  cause?: unknown
  sqlstate?: string | undefined
  reason?: string | undefined
  status?: number | undefined
  line?: number | undefined
  column?: number | undefined
  position?: number | undefined
  retryable?: boolean
  retryAfter?: number | undefined
}

export function asError(reason: unknown): Error {
  return reason instanceof Error ? reason : new Error(String(reason))
}
