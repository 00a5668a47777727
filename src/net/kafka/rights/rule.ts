/**
 * The parts that rules are built from. A rule wraps the handler of an API, so the handler sees only what is allowed.
 *
 * ```
 *  request --> whole: deny all of it --> each: remove denied entries --> handler
 *  response <------------------------------- add their errors <-- amended, listing: hide what may not be seen
 * ```
 * If everything is allowed, `whole` and `each` pass the request on unchanged and allocate nothing.
 */
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { RequestOf, ResponseOf } from '../../../protocol/api.ts'
import type { ApiName, Apis } from '../../../protocol/apis.ts'
import type { Handler, RequestContext } from '../request-context.ts'
import type { Exchange } from '../session.ts'
import { countDenial } from './denials.ts'
import { type Condition, type Denial, type Need, rightsOf } from './needs.ts'

export type Request<Name extends ApiName> = RequestOf<Apis[Name]>
export type Response<Name extends ApiName> = ResponseOf<Apis[Name]>
/** The type of the elements of the list in field `Key`. */
export type Element<Fields, Key extends keyof Fields> = NonNullable<Fields[Key]> extends ReadonlyArray<infer T> ? T
  : never

export type Rule<Name extends ApiName> = (next: Handler<Name>) => Handler<Name>
export type Rules<Names extends ApiName> = { readonly [Name in Names]: Rule<Name> }

/** Applies rules in order. The first one is the last to see the response. */
export function chain<Name extends ApiName> (...rules: ReadonlyArray<Rule<NoInfer<Name>>>): Rule<Name> {
  return handler => rules.reduceRight((next, rule) => rule(next), handler)
}

/** Builds a rule that denies the whole request if the authorization check `need` fails. */
export function whole<Name extends ApiName> (
  need: Need<Request<NoInfer<Name>>>,
  responseOf: (denial: Denial, request: Request<Name>, exchange: Exchange) => Response<NoInfer<Name>>
): Rule<Name> {
  return next => (exchange, request, context) => {
    const denial = need(exchange, request, context)
    if (denial === undefined) return next(exchange, request, context)
    countDenial(exchange, request, denial, context)
    exchange.deny(responseOf(denial, request, exchange))
    return true
  }
}

/**
 * Builds a rule that runs the check `need` on each item, such as a topic, in the list `request[from]`. Denied items are
 * removed from the request and get an error in `response[to]`. If all are denied, the handler is skipped, because it
 * could take an empty list to mean everything.
 */
export function each<Name extends ApiName, From extends keyof Request<Name>, To extends keyof Response<Name>> (
  from: From,
  to: To,
  need: Need<Element<Request<Name>, From>>,
  resultOf: (entry: Element<Request<Name>, From>, denial: Denial) => Element<Response<Name>, To>
): Rule<Name> {
  type Results = ReadonlyArray<Element<Response<Name>, To>>
  return next => (exchange, request, context) => {
    const sifted = sift(exchange, request[from] as Array<Element<Request<Name>, From>>, need, context)
    if (sifted === undefined) return next(exchange, request, context)
    if (sifted.allowed.length === 0) {
      exchange.deny({ errorCode: ErrorCode.NONE, [to]: sifted.merge([], resultOf) })
      return true
    }
    exchange.isDenied = true
    exchange.amend((response: Response<Name>) => ({
      ...response,
      [to]: sifted.merge(response[to] as Results, resultOf)
    }))
    return next(exchange, { ...request, [from]: sifted.allowed }, context)
  }
}

/** Changes the response for clients whom the ACLs restrict. */
export function amended<Name extends ApiName> (
  change: (response: Response<Name>, exchange: Exchange, context: RequestContext) => Response<NoInfer<Name>>
): Rule<Name> {
  return next => (exchange, request, context) => {
    if (rightsOf(context).restricts(exchange.session.caller)) {
      exchange.amend((response: Response<Name>) => change(response, exchange, context))
    }
    return next(exchange, request, context)
  }
}

/** Builds a rule that filters `response[key]` to what the client may see. An error response may lack that list. */
export function listing<Name extends ApiName, Key extends keyof Response<Name>> (
  key: Key,
  isShown: Condition<Element<Response<Name>, Key>>
): Rule<Name> {
  return amended<Name>((response, exchange, context) => ({
    ...response,
    [key]: (response[key] as Array<Element<Response<Name>, Key>> | undefined)?.filter(result =>
      isShown(exchange, result, context)
    )
  }))
}

export function branch<Name extends ApiName> (
  isFirst: (request: Request<Name>, version: number) => boolean,
  first: Rule<Name>,
  second: Rule<Name>
): Rule<Name> {
  return next => {
    const [ifSo, ifNot] = [first(next), second(next)]
    return (exchange, request, context) =>
      (isFirst(request, exchange.version) ? ifSo : ifNot)(exchange, request, context)
  }
}

/** The result of checking the items that a request lists, such as topics, when at least one is denied. */
export interface Sifted<Entry> {
  readonly allowed: Entry[]
  /** Combines the handler's `results` with an error result for each denied item, in request order. */
  merge<Result>(results: readonly Result[], resultOf: (entry: Entry, denial: Denial) => Result): Result[]
}

/** Splits a request's items, such as topics, into allowed and denied ones. Returns undefined if all are allowed. */
export function sift<Entry> (
  exchange: Exchange,
  entries: readonly Entry[],
  need: Need<Entry>,
  context: RequestContext
): Sifted<Entry> | undefined {
  let denials: Map<number, Denial> | undefined
  for (let i = 0; i < entries.length; i++) {
    const denial = need(exchange, entries[i]!, context)
    if (denial === undefined) continue
    countDenial(exchange, entries[i], denial, context)
    denials ??= new Map()
    denials.set(i, denial)
  }
  return denials === undefined ? undefined : siftedBy(entries, denials)
}

/** @param denials maps the index of each denied item in `entries` to its error, in ascending order of index */
function siftedBy<Entry> (entries: readonly Entry[], denials: ReadonlyMap<number, Denial>): Sifted<Entry> {
  return {
    allowed: entries.filter((_, i) => !denials.has(i)),
    merge: <Result>(results: readonly Result[], resultOf: (entry: Entry, denial: Denial) => Result) => {
      const merged: Result[] = []
      let taken = 0
      for (const [i, denial] of denials) {
        // There may be fewer results than allowed items, because the handler may have merged duplicates.
        while (merged.length < i && taken < results.length) merged.push(results[taken++]!)
        merged.push(resultOf(entries[i]!, denial))
      }
      return merged.concat(results.slice(taken))
    }
  }
}
