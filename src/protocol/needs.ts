/**
 * Finds the feature level that a request needs, from what its API and fields declare with `needs`. A client checks that
 * level first, because an older broker would ignore an unknown field silently, or close the connection.
 */
import { featureProblem, levelFor, type Need } from './domain/versions.ts'
import type { AnyApi } from './api.ts'
import type { AnyField, Fields } from './schema.ts'

export const levelOf = (need: Need | undefined): number => need === undefined ? 0 : levelFor[need.feature]

export const higherNeed = (a: Need | undefined, b: Need | undefined): Need | undefined =>
  levelOf(b) > levelOf(a) ? b : a

/** Returns why a cluster at this level refuses the request, or undefined if its level suffices. */
export const needProblem = (need: Need | undefined, featureLevel: number): string | undefined =>
  need && featureProblem(need.subject, need.feature, featureLevel)

/** Returns the highest need of the API, and of the fields that the request sets to something other than the default. */
export const needOf = (api: AnyApi, request: object): Need | undefined =>
  higherNeed(api.needs, needIn(needyFields(api.request), request))

interface NeedyField {
  readonly name: string
  readonly field: AnyField
  /** If the field is a list of structs, those of their fields that have needs. */
  readonly inner: readonly NeedyField[]
}

const known = new WeakMap<Fields, readonly NeedyField[]>()

function needyFields (fields: Fields): readonly NeedyField[] {
  let found = known.get(fields)
  if (found !== undefined) return found
  found = Object.entries(fields).flatMap(([name, field]) => {
    const element = field.type.kind === 'array' ? field.type.element.type : undefined
    const inner = element?.kind === 'struct' ? needyFields(element.fields) : []
    return field.need === undefined && inner.length === 0 ? [] : { name, field, inner }
  })
  known.set(fields, found)
  return found
}

function needIn (fields: readonly NeedyField[], message: object): Need | undefined {
  let need: Need | undefined
  for (const { name, field, inner } of fields) {
    const value = (message as Record<string, unknown>)[name]
    if (value === undefined || value === field.fallback) continue
    if (field.needsWhen?.(value) !== false) need = higherNeed(need, field.need)
    if (inner.length === 0) continue
    for (const element of value as object[]) need = higherNeed(need, needIn(inner, element))
  }
  return need
}
