/**
 * `Json<T>` is the type of a `T` after `JSON.stringify` and `JSON.parse`. A `Date` becomes a string, a `Map` or `Set`
 * would become an empty object, and methods are lost. In generic code, where `T` is not known yet, it can be used as a
 * `T`.
 *
 * @opaque
 */
export type Json<T> = OnceKnown<T, Parsed<T>>

/**
 * Resolves to `Then` once `T` is a concrete type. While `T` is a type parameter, TypeScript cannot evaluate the
 * condition, and falls back to the index signature, which yields `T`.
 */
type OnceKnown<T, Then> = ({ known: Then } & Record<string, T>)[[T] extends [unknown] ? 'known' : string]

type Method = (...args: never[]) => unknown

/** Never write `extends T` here: `Task<Order, Invoice>` would no longer be assignable to `Task<Order, unknown>`. */
type Parsed<T> = T extends string | number | boolean ? T
  : T extends { toJSON(): infer Plain } ? Parsed<Plain>
  : T extends symbol | Method ? undefined
  : T extends bigint ? never
  : T extends ReadonlyMap<unknown, unknown> | ReadonlySet<unknown> | RegExp | ArrayBuffer ? Record<never, never>
  : T extends ArrayBufferView ? Record<number, number>
  : T extends readonly [] | readonly [unknown, ...unknown[]] ? { [Index in keyof T]: Item<Required<T>[Index]> }
  : T extends ReadonlyArray<infer Member> ? Array<Item<Member>>
  : T extends object ? { [Name in keyof T]: Json<T[Name]> }
  : T

type Item<T> = OnceKnown<T, T extends undefined | symbol | Method ? null : Parsed<T>>
