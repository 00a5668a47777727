/** Records administrative changes in the audit log, each with its outcome. Denied entries never get this far. */
import { resourceText } from '../../../domain/acl.ts'
import { ErrorCode, errorName } from '../../../domain/error-code.ts'
import type { ApiName } from '../../../protocol/apis.ts'
import type { RequestContext } from '../request-context.ts'
import { mergedBy } from '../requests/distinct.ts'
import { type NamedTopic, type Resource, topic } from './needs.ts'
import type { Request, Response, Rule } from './rule.ts'

export interface Change {
  /** The name of the response's row that has the outcome. */
  readonly name: string
  readonly resource: string
  readonly detail?: string | undefined
  readonly isRoutine?: boolean
}

/** A row of a response. */
interface Outcome {
  readonly errorCode?: number | undefined
  readonly partitions?: readonly Outcome[] | undefined
  readonly messages?: readonly Outcome[] | undefined
}

export function changeOf ({ type }: Resource<never>, name: string, detail?: string): Change {
  return { name, resource: resourceText(type, name), detail }
}

/** Marks a change that applications too make, at any rate. */
export const routine = (change: Change): Change => ({ ...change, isRoutine: true })

export const nameOrId = (subject: NamedTopic, context: RequestContext): string =>
  topic.nameOf(subject, context) ?? subject.topicId!

/** Returns the rows of a response that may identify its topics by their ids. */
export const topicRows = (
  { topics }: { readonly topics: ReadonlyArray<NamedTopic & Outcome> },
  context: RequestContext
): Array<Outcome & { name: string }> => topics.map(row => ({ ...row, name: nameOrId(row, context) }))

/** @param rowsOf  returns the rows of the response, unless it has only one error for all changes */
export function audited<Name extends ApiName> (
  changesOf: (request: Request<Name>, context: RequestContext) => readonly Change[],
  rowsOf?: (
    response: Response<Name>,
    context: RequestContext,
    changes: readonly Change[]
  ) => ReadonlyArray<Outcome & { name?: string | null }>
): Rule<Name> {
  return next => (exchange, request, context) => {
    const isTrial = (request as { validateOnly?: boolean }).validateOnly === true
    const changes = isTrial ? [] : oneForEachName(changesOf(request, context))
    if (changes.length > 0) {
      // Otherwise a client could keep a change out of the audit log by disconnecting before the response.
      exchange.outlivesClient = true
      exchange.amend((response: Response<Name>) => {
        const errors = new Map<string | null | undefined, number>()
        const rows = rowsOf?.(response, context, changes) ?? []
        for (const row of rows) errors.set(row.name, errors.get(row.name) || errorOf(row))
        for (const { name, ...change } of changes) {
          const errorCode = (response as Pick<Outcome, 'errorCode'>).errorCode || errors.get(name)
          const failure = errorCode ? errorName(errorCode) : undefined
          context.gateway.audit.change(exchange.session.caller, { api: exchange.api.name, ...change, failure })
        }
        return response
      })
    }
    return next(exchange, request, context)
  }
}

/** Otherwise one request that repeats a resource could fill the buffer for changes, and rotate old files away. */
function oneForEachName (changes: readonly Change[]): readonly Change[] {
  return mergedBy(changes, ({ name }) => name, same => ({
    ...same[0]!,
    detail: same[0]!.detail && same.map(({ detail }) => detail).join('; ')
  }))
}

function errorOf ({ errorCode, partitions, messages }: Outcome): number {
  return errorCode || ((partitions ?? messages)?.map(errorOf).find(Boolean) ?? ErrorCode.NONE)
}
