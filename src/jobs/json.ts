type Omitted = undefined | symbol | ((...args: never[]) => unknown)

/**
 * The type that a value has after `JSON.stringify` and `JSON.parse`. A `Date` becomes a string, a `Map` or `Set`
 * becomes an empty object, and methods are lost.
 */
export type Json<T> = unknown extends T ? T
  : T extends string | number | boolean | null | undefined | void ? T
  : T extends { toJSON(): infer Plain } ? Json<Plain>
  : T extends Omitted ? undefined
  : T extends bigint ? never
  : T extends ReadonlyMap<unknown, unknown> | ReadonlySet<unknown> | RegExp ? Record<never, never>
  : T extends readonly [] | readonly [unknown, ...unknown[]] ? { [Index in keyof T]: Item<T[Index]> }
  : T extends ReadonlyArray<infer Member> ? Array<Item<Member>>
  : { [Name in keyof T as WrittenName<Name, T[Name]>]: Json<T[Name]> }

type Item<T> = unknown extends T ? T : T extends Omitted ? null : Json<T>

type WrittenName<Name, Value> = unknown extends Value ? Name
  : [Value] extends [Exclude<Omitted, undefined>] ? never
  : Exclude<Name, symbol>
