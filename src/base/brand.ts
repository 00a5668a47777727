/** Distinguishes types that share a representation but must not be mixed up. A brand costs nothing at run time. */
declare const brand: unique symbol
export type Brand<T, Name extends string> = T & { readonly [brand]: Name }
