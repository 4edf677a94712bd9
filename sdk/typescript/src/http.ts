import { KalamError } from './errors.js'

/** The part of fetch that is used. */
export type Fetch = (url: string, init: RequestInit) => Promise<Response>

export interface Http {
  readonly url: string
  readonly fetch: Fetch | undefined
}

/** Checks and normalizes the address in a client's options. */
export function endpoint(options: { readonly url: string; readonly fetch?: Fetch }): Http {
  const { protocol, origin, pathname } = new URL(options.url)
  if (!protocol.startsWith('http')) throw new TypeError(`url must begin with http:// or https://, not ${protocol}`)
  return { url: origin + pathname.replace(/\/+$/, ''), fetch: options.fetch }
}

interface Condition {
  sqlstate?: string
  reason?: string
  retryable?: boolean
  line?: number
  column?: number
  position?: number
}

interface Fault {
  error?: string | ({ code?: string; message?: string } & Condition)
  code?: string
  message?: string
}

/** Whether a server asks to come back later. */
export const busy = (status: number) => status === 429 || (status >= 502 && status <= 504)

/** Makes one request and returns the answer's JSON, or throws a KalamError. When the signal ends it, the signal's reason is thrown. */
export async function request(http: Http, path: string, token: string | undefined, body: string | undefined, signal: AbortSignal, key?: string): Promise<unknown> {
  const headers: Record<string, string> = {}
  if (token !== undefined) headers['Authorization'] = 'Bearer ' + token
  if (body !== undefined) headers['Content-Type'] = 'application/json'
  if (key !== undefined) headers['Idempotency-Key'] = key
  let response: Response
  let text: string
  try {
    response = await (http.fetch ?? fetch)(http.url + path, { method: body === undefined ? 'GET' : 'POST', headers, signal, body: body ?? null })
    text = await response.text()
  } catch (cause) {
    signal.throwIfAborted()
    throw new KalamError('NETWORK', `${http.url} cannot be reached, or the connection was lost`, { cause, retryable: true })
  }
  const { status } = response
  let answer: Fault | undefined
  try {
    answer = JSON.parse(text) as Fault
  } catch {
    // What is no JSON comes from a proxy, or is no answer of KalamDB.
  }
  if (response.ok && answer) return answer
  const error = answer?.error
  const seconds = Number(response.headers.get('Retry-After'))
  const more = { status, retryable: busy(status), retryAfter: seconds > 0 ? seconds * 1000 : undefined }
  if (typeof error === 'object') {
    const { code = `HTTP_${status}`, message = '', ...condition } = error
    throw new KalamError(code, message, { ...more, ...condition, retryable: more.retryable || condition.retryable === true })
  }
  throw new KalamError(answer?.code ?? (error && answer?.message ? error.toUpperCase() : `HTTP_${status}`), answer?.message ?? error ?? `${http.url}${path} returned status ${status} with a body that is not a KalamDB response`, more)
}

/** Runs a call that ends with the caller's signal, or as TIMEOUT. */
export async function within<T>(timeout: number, signal: AbortSignal | undefined, call: (signal: AbortSignal) => Promise<T>): Promise<T> {
  signal?.throwIfAborted()
  const control = new AbortController()
  const stop = () => control.abort(signal?.reason)
  const timer = setTimeout(() => control.abort(new KalamError('TIMEOUT', `The server did not respond within ${timeout} ms`, { retryable: true })), timeout)
  signal?.addEventListener('abort', stop)
  try {
    return await call(control.signal)
  } finally {
    clearTimeout(timer)
    signal?.removeEventListener('abort', stop)
  }
}

/** Waits for a promise that others wait for too, but no longer than the signal allows. */
export function patient<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const stop = () => { reject(signal.reason as Error) }
    if (signal.aborted) stop()
    signal.addEventListener('abort', stop, { once: true })
    promise.then(resolve, reject).finally(() => { signal.removeEventListener('abort', stop) })
  })
}

/** How long to wait before another attempt: random, so that a restarted server is not asked by all clients at once. */
export const backoff = (attempt: number, most: number): number => Math.random() * Math.min(most, 250 * 2 ** attempt)
