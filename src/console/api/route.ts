/** Joins the declaration of an endpoint to its handler. */
import type { GenericSchema } from 'valibot'
import type { RouteContext } from '../route-context.ts'
import type { Endpoint, InputOf, Shape } from './schemas/endpoint.ts'

type Output<E extends Endpoint> = E['response'] extends GenericSchema ? Shape<E['response']>
  : E['response'] extends readonly string[] ? Response
  : Response | void

export type Handler<E extends Endpoint> = (
  context: RouteContext,
  input: InputOf<E>,
  request: Request
) => Promise<Output<E>>

export interface Route {
  readonly endpoint: Endpoint
  readonly handle: (context: RouteContext, input: never, request: Request) => Promise<unknown>
}

/** Pairs an endpoint with its handler. To fail a request, the handler throws a `Refusal` or any error of the SDK. */
export const route = <E extends Endpoint>(endpoint: E, handle: Handler<NoInfer<E>>): Route => ({ endpoint, handle })

/** The routes, grouped by the heading under which the OpenAPI document and the API reference list them. */
export type Sections = Readonly<Record<string, readonly Route[]>>

export const basePath = '/api/v1'
