/** Records administrative changes and their outcomes in the audit log. Changes that ACLs deny never get this far. */
import { resourceText } from '../../../protocol/domain/acl.ts'
import { ErrorCode, errorName } from '../../../protocol/domain/error-code.ts'
import type { ApiName } from '../../../protocol/apis.ts'
import type { RequestContext } from '../request-context.ts'
import { mergedBy } from '../requests/distinct.ts'
import { type NamedTopic, type Resource, topic } from './needs.ts'
import type { Request, Response, Rule } from './rule.ts'

export interface Change {
  /** The name of what was changed, such as a topic. It is used to find the change's result in the response. */
  readonly name: string
  readonly resource: string
  readonly detail?: string | undefined
  readonly isRoutine?: boolean
}

/** The part of a response about one item, such as a topic. Its error codes tell whether the change succeeded. */
interface Outcome {
  readonly errorCode?: number | undefined
  readonly partitions?: readonly Outcome[] | undefined
  readonly messages?: readonly Outcome[] | undefined
}

export function changeOf ({ type }: Resource<never>, name: string, detail?: string): Change {
  return { name, resource: resourceText(type, name), detail }
}

/** Marks a change that applications may make at a high rate, so that the audit log mostly just counts it. */
export const routine = (change: Change): Change => ({ ...change, isRoutine: true })

export const nameOrId = (subject: NamedTopic, context: RequestContext): string =>
  topic.nameOf(subject, context) ?? subject.topicId!

/** Returns a response's per-topic results with the topic names filled in, because some responses have only ids. */
export const topicEntries = (
  { topics }: { readonly topics: ReadonlyArray<NamedTopic & Outcome> },
  context: RequestContext
): Array<Outcome & { name: string }> => topics.map(entry => ({ ...entry, name: nameOrId(entry, context) }))

/** Logs a request's changes for audit. Pass `entriesOf` if the response has a separate result for each change. */
export function audited<Name extends ApiName> (
  changesOf: (request: Request<Name>, context: RequestContext) => readonly Change[],
  entriesOf?: (
    response: Response<Name>,
    context: RequestContext,
    changes: readonly Change[]
  ) => ReadonlyArray<Outcome & { name?: string | null }>
): Rule<Name> {
  return next => (exchange, request, context) => {
    const isTrial = (request as { validateOnly?: boolean }).validateOnly === true
    const changes = isTrial ? [] : oneForEachName(changesOf(request, context))
    if (changes.length > 0) {
      // Finish the request even if the client disconnects, so that it cannot keep a change out of the audit log.
      exchange.outlivesClient = true
      exchange.amend((response: Response<Name>) => {
        const errors = new Map<string | null | undefined, number>()
        const entries = entriesOf?.(response, context, changes) ?? []
        for (const entry of entries) errors.set(entry.name, errors.get(entry.name) || errorOf(entry))
        // A topic without partitions changes nothing, and a request could fill the log with such topics.
        const changed = new Set(entries.filter(({ partitions }) => partitions?.length !== 0).map(({ name }) => name))
        for (const { name, ...change } of changes) {
          const errorCode = (response as Pick<Outcome, 'errorCode'>).errorCode || errors.get(name)
          if (errorCode === ErrorCode.NONE && !changed.has(name)) continue
          const failure = errorCode ? errorName(errorCode) : undefined
          context.gateway.audit.change(exchange.session.caller, { api: exchange.api.name, ...change, failure })
        }
        return response
      })
    }
    return next(exchange, request, context)
  }
}

/** Merges changes to the same resource, so that a request cannot flood the audit log and rotate old files away. */
function oneForEachName (changes: readonly Change[]): readonly Change[] {
  return mergedBy(changes, ({ name }) => name, same => ({
    ...same[0]!,
    detail: same[0]!.detail && same.map(({ detail }) => detail).join('; ')
  }))
}

function errorOf ({ errorCode, partitions, messages }: Outcome): number {
  return errorCode || ((partitions ?? messages)?.map(errorOf).find(Boolean) ?? ErrorCode.NONE)
}
