/** Builds the OpenAPI 3.1 document from the declarations of the endpoints. */
import { toJsonSchema } from '@valibot/to-json-schema'
import * as v from 'valibot'
import { version } from '../../base/package-version.ts'
import { basePath, type Sections } from './route.ts'
import { problem } from './schemas/common.ts'
import type { Endpoint, Fields } from './schemas/endpoint.ts'

export type JsonSchema = ReturnType<typeof toJsonSchema>

export function jsonSchemaOf (schema: v.GenericSchema): JsonSchema {
  // Skip valibot's `check` callbacks, which JSON Schema cannot express. The field descriptions state those rules.
  const { $schema, ...converted } = toJsonSchema(schema, {
    target: 'draft-2020-12',
    typeMode: 'input',
    ignoreActions: ['check']
  })
  return converted
}

export const templateOf = (path: string): string => path.replace(/:(\w+)/g, '{$1}')

const problems = {
  400: 'The request is invalid.',
  401: 'The request has no valid login.',
  403: 'The caller lacks a right, or the request comes from a foreign origin.',
  404: 'The resource does not exist.',
  408: 'The request did not arrive in time.',
  409: 'The state of the cluster does not allow the request.',
  413: 'The body or a message is too large.',
  415: 'The encoding, type or charset of the body is not supported.',
  421: 'The broker does not serve this host name.',
  429: 'Too many requests are open, or a quota is exceeded.',
  503: 'A broker is unavailable. A change may have taken effect.'
}

const parameters = (place: 'path' | 'query' | 'header', fields: Fields = {}): object[] =>
  Object.entries(fields).map(([name, field]) => {
    const { description, ...schema } = jsonSchemaOf(field)
    return { name, in: place, required: field.type !== 'optional', description, schema }
  })

function success (response: Endpoint['response']): object {
  if (response === undefined) return { 204: { description: 'The change is committed.' } }
  const content = 'kind' in response
    ? { 'application/json': { schema: jsonSchemaOf(response) } }
    : Object.fromEntries(response.map(type => [type, {}]))
  return { 200: { description: 'The result.', content } }
}

const requestBody = (body: NonNullable<Endpoint['body']>): object =>
  body === 'bytes'
    ? { content: { 'application/octet-stream': { schema: { type: 'string', format: 'binary' } } } }
    : { required: !v.is(body, {}), content: { 'application/json': { schema: jsonSchemaOf(body) } } }

function operation (tag: string, endpoint: Endpoint): object {
  const { method, path, summary, description = '', right, params, query, headers, body, response } = endpoint
  return {
    operationId: method.toLowerCase() +
      path.replace(/\/:/g, '/by/').replace(/\W+(\w)/g, (_, next) => next.toUpperCase()),
    tags: [tag],
    summary,
    description: `${description} Rights: ${right}.`.trim(),
    parameters: [...parameters('path', params), ...parameters('query', query), ...parameters('header', headers)],
    requestBody: body === undefined ? undefined : requestBody(body),
    responses: {
      ...success(response),
      431: { description: 'The URL or the headers are too long.' },
      ...Object.fromEntries(Object.keys(problems).map(status => [status, { $ref: `#/components/responses/${status}` }]))
    }
  }
}

export function openApiDocument (sections: Sections, pathPrefix = ''): object {
  const paths: Record<string, Record<string, object>> = {}
  for (const [tag, routes] of Object.entries(sections)) {
    for (const { endpoint } of routes) {
      const methods = paths[templateOf(endpoint.path)] ??= {}
      methods[endpoint.method.toLowerCase()] = operation(tag, endpoint)
    }
  }
  const content = { 'application/problem+json': { schema: { $ref: '#/components/schemas/Problem' } } }
  return {
    openapi: '3.1.0',
    info: { title: 'RingMQ', version },
    servers: [{ url: pathPrefix + basePath }],
    security: [{ basic: [] }, { bearer: [] }, {}],
    paths,
    components: {
      securitySchemes: { basic: { type: 'http', scheme: 'basic' }, bearer: { type: 'http', scheme: 'bearer' } },
      schemas: { Problem: jsonSchemaOf(problem) },
      responses: Object.fromEntries(
        Object.entries(problems).map(([status, description]) => [status, { description, content }])
      )
    }
  }
}
