/** Serves the routes of /api/v1, and their OpenAPI document. */
import { Hono } from 'hono'
import { unlessAborted } from '../../client/arguments.ts'
import { shown } from '../../client/errors/error.ts'
import { maybeCollectGarbage, messageMemory, workMemory } from '../memory-pool.ts'
import type { RouteContext, RouteEnv } from '../route-context.ts'
import { readInput } from './input.ts'
import { Output } from './output.ts'
import { invalid, notFound, ProblemError, problemOf, problemResponse, Refusal } from './problem.ts'
import { basePath, type Route } from './route.ts'
import { sections } from './sections.ts'

export const api = new Hono<RouteEnv>()

const routes = Object.values(sections).flat()
const documentPath = `${basePath}/openapi.json`

for (const route of routes) {
  const { method, path } = route.endpoint
  api.on(method, basePath + path, async ({ env, req }) => await respond(route, env.context, req.raw))
}

for (const [path, same] of Map.groupBy(routes, ({ endpoint }) => endpoint.path)) {
  const allow = same.map(({ endpoint }) => endpoint.method).join(', ')
  api.all(basePath + path, ({ req }) => {
    const refusal = new Refusal(405, 'INVALID_ARGUMENT', `this path takes ${allow}, not ${req.method}`)
    return problemResponse(problemOf(refusal), { allow })
  })
}

let document: object | undefined
api.get(documentPath, async ({ env: { context } }) => {
  document ??= (await import('./openapi.ts')).openApiDocument(sections, context.pathPrefix)
  return json(context, document)
})

// A caller would take the status 404 to mean that no job has the key.
api.all(
  `${basePath}/tubes/:tube/own-ids/*`,
  () => problemResponse(problemOf(invalid('there is no route with own-ids; did you mean idempotency-keys?')))
)

api.all(
  '*',
  ({ req, env: { context: { pathPrefix = '' } } }) =>
    problemResponse(problemOf(notFound(`there is no route ${shown(req.path)}; see ${pathPrefix}${documentPath}`)))
)

async function respond ({ endpoint, handle }: Route, context: RouteContext, request: Request): Promise<Response> {
  try {
    const input = await readInput(endpoint, request, context)
    const result = await unlessAborted(context.signal, async () => await handle(context, input as never, request))
    if (result instanceof Response) return result
    return endpoint.response === undefined ? new Response(null, { status: 204 }) : json(context, result)
  } catch (error) {
    if (error instanceof ProblemError) return problemResponse(error.problem)
    const ended = new Refusal(503, 'CLOSED', 'the request was cancelled; a change may have taken effect')
    return problemResponse(problemOf(context.signal.aborted ? ended : error, endpoint))
  } finally {
    maybeCollectGarbage()
  }
}

/** Builds a JSON response. It ends with a newline, so that after curl the shell prompt starts on its own line. */
function json (context: RouteContext, value: unknown): Response {
  const output = new Output().addJson(value).add('\n')
  const pool = [messageMemory, workMemory].find(pool => pool.has(context))
  pool?.keep(context, output.bytes)
  return new Response(output.toBody(), { headers: { 'content-type': 'application/json', 'cache-control': 'no-store' } })
}
