/** Routes that show what the server has passed on, in place of the real ones. */
import { createHash } from 'node:crypto'
import { getHeapStatistics } from 'node:v8'
import { Hono } from 'hono'
import type { RouteEnv } from '../../src/console/route-context.ts'

/** The signal of each request that has reached a route, by its path and query. */
export const seen: Array<{ readonly target: string, readonly signal: AbortSignal }> = []
/** The bytes that `/api/flood` has produced. */
export const flood = { bytes: 0 }

const api = new Hono<RouteEnv>()
api.use(async ({ req, env }, next) => {
  seen.push({ target: req.url.slice('http://localhost'.length), signal: env.context.signal })
  await next()
})
api.all('/api/echo', async c => {
  const body = Buffer.from(await c.req.arrayBuffer())
  const { method } = c.req
  return c.json({
    method,
    bytes: body.length,
    digest: digestOf(body),
    caller: c.env.context.caller,
    headers: c.req.header()
  })
})
api.get('/api/pid', c => c.json(process.pid))
api.get('/api/heap', c => c.json(getHeapStatistics().heap_size_limit))
api.get('/api/hang', async () => await new Promise<never>(() => {}))
api.get('/api/silent', () => new Response(new ReadableStream(), { headers: { 'content-type': 'text/event-stream' } }))
api.get('/api/flood', () =>
  new Response(
    new ReadableStream({
      pull: controller => {
        flood.bytes += 1 << 16
        controller.enqueue(new Uint8Array(1 << 16))
      }
    })
  ))

export const echoApps = { api, pages: new Hono().get('/ui', c => c.text('page')) }

export const digestOf = (bytes: Uint8Array | string): string => createHash('sha256').update(bytes).digest('hex')
