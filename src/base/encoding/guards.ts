import { isUint8Array } from '../host/realms.ts'

/**
 * Composable type guards for values that another machine sent. The compiler requires a guard for each field of a type.
 */
export type Guard<T> = (value: unknown) => value is T

export const isBoolean: Guard<boolean> = value => typeof value === 'boolean'
export const isBytes: Guard<Uint8Array> = value => isUint8Array(value)
export const isText: Guard<string> = value => typeof value === 'string'
export const isTextOrNull: Guard<string | null> = value => value === null || isText(value)

export function oneOf<T extends string> (...allowed: readonly T[]): Guard<T> {
  return (value): value is T => allowed.includes(value as T)
}

/** Returns a guard for an integer from `min` to `max`, both inclusive. */
export function integerOf<N extends number = number> (min: number, max = Number.MAX_SAFE_INTEGER): Guard<N> {
  return (value): value is N => Number.isSafeInteger(value) && (value as number) >= min && (value as number) <= max
}

export const isCount = integerOf(0)

/** Accepts a finite number that is not negative. */
export const isAmount: Guard<number> = (value): value is number => Number.isFinite(value) && (value as number) >= 0

export function listOf<T> (guard: Guard<T>, countMax: number): Guard<readonly T[]> {
  return (value): value is readonly T[] => Array.isArray(value) && value.length <= countMax && value.every(guard)
}

/** Returns a guard for a field that earlier versions do not send. */
export function optional<T> (guard: Guard<T>): Guard<T | undefined> {
  return (value): value is T | undefined => value === undefined || guard(value)
}

/** Returns a guard for an object with these fields. Other fields are ignored, because a later version may send more. */
export function objectOf<T extends object> (guards: { readonly [Name in keyof T]-?: Guard<T[Name]> }): Guard<T> {
  const fields = Object.entries(guards) as ReadonlyArray<[string, Guard<unknown>]>
  return (value): value is T =>
    typeof value === 'object' && value !== null &&
    fields.every(([name, guard]) => guard((value as Record<string, unknown>)[name]))
}

export type Guards = Readonly<Record<string, Guard<unknown>>>
/** The type that a guard accepts. */
export type Guarded<G> = G extends Guard<infer T> ? T : never
/** The type of an object whose fields have these guards. A field is optional if its guard accepts undefined. */
export type Shape<G extends Guards> =
  { readonly [Name in keyof G as undefined extends Guarded<G[Name]> ? never : Name]: Guarded<G[Name]> } &
  { readonly [Name in keyof G as undefined extends Guarded<G[Name]> ? Name : never]?: Guarded<G[Name]> }

/** As {@link objectOf}, but the type is derived from the guards, so it needs no declaration of its own. */
export const shapeOf = objectOf as <G extends Guards>(guards: G) => Guard<Shape<G>>
