/** Calls /api/v1 of a real broker, and checks each JSON response against the declaration of its endpoint. */
import assert from 'node:assert'
import * as v from 'valibot'
import { problem } from '../../../src/console/api/schemas/common.ts'
import { sections } from '../../../src/console/api/sections.ts'
import { type Reply, send, type Sending } from '../http-kit.ts'

const endpoints = Object.values(sections).flat().map(({ endpoint }) => ({
  ...endpoint,
  pattern: new RegExp(`^${endpoint.path.replace(/:\w+/g, '[^/?]+')}(\\?|$)`)
}))

export type Api = (request: string, body?: Sending['body'], more?: Sending) => Promise<Reply>

/** The function takes a request such as `GET /topics`. */
export const apiOf = (address: string, login: Sending = {}): Api => async (request, body, more) => {
  const [method, path] = request.split(' ') as [string, string]
  const reply = await send(address, `/api/v1${path}`, {
    ...login,
    method,
    ...body === undefined ? {} : { body },
    ...more
  })
  const response = endpoints.find(endpoint => endpoint.method === method && endpoint.pattern.test(path))?.response
  const schema = reply.status >= 400 ? problem : response !== undefined && 'kind' in response ? response : v.unknown()
  const { issues } = v.safeParse(schema, reply.json)
  assert(issues === undefined && reply.status !== 500, `${request}: ${issues && v.summarize(issues)}\n${reply.text}`)
  return reply
}

/** Returns the JSON of a response that must be a success. */
export const okOf = (api: Api) => async (...call: Parameters<Api>): Promise<any> => {
  const { status, text, json } = await api(...call)
  assert(status < 300, `${call[0]}: ${text}`)
  return json
}
