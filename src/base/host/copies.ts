/**
 * A process can hold several copies of this library, and pass objects between them. Next.js, for example, bundles one
 * copy for its instrumentation and one for its routes.
 */

/** The version in package.json, which a bundle cannot read. A test keeps the two equal. */
export const libraryVersion = '0.8.0'

/** Returns the value that the first copy of this version has offered under the name. */
export function sharedByCopies<T> (name: string, value: T): T {
  const shared = (globalThis as Record<symbol, Record<string, T>>)[Symbol.for(`ringmq ${libraryVersion}`)] ??= {}
  return (shared[name] ??= value)
}

/** Makes `instanceof` accept the instances of this class from every copy. Subclasses keep the ordinary check. */
export function recogniseCopies (type: { readonly prototype: object }, name: string): void {
  const mark = Symbol.for(`ringmq.${name}`)
  Object.defineProperty(type.prototype, mark, { value: true })
  Object.defineProperty(type, Symbol.hasInstance, {
    value (this: unknown, candidate: Record<symbol, unknown> | undefined): boolean {
      return this === type ? candidate?.[mark] === true : Function.prototype[Symbol.hasInstance].call(this, candidate)
    }
  })
}
