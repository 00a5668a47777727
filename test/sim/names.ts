/** The brokers' IP addresses, and a DNS that may fail, lag or be out of date. Only some scenarios have them. */
import { type LookUp, Resolver } from '../../src/net/peers/resolver.ts'
import type { Scheduler } from '../../src/runtime/actors/scheduler.ts'
import type { Incarnation } from './incarnation.ts'

export class Names {
  /** The error code of all lookups that begin from now on. */
  failure: string | undefined
  lookupMs = 1
  /** The address of each broker, by its number. */
  readonly addresses: Map<number, string>
  /** The outdated addresses that one broker's cache returns, by that broker's number and the name. */
  readonly cached = new Map<number, Record<string, string>>()
  #records = new Map<string, string>()
  readonly #mainResolvers = new WeakMap<Incarnation, Resolver>()

  constructor (brokers: readonly number[]) {
    this.addresses = new Map(brokers.map(number => [number, `10.0.0.${number}`]))
    this.publish()
  }

  /** Brings DNS up to date with {@link addresses}. */
  publish (): void {
    this.#records = new Map(Array.from(this.addresses, ([number, address]) => [`b${number}`, address]))
  }

  brokerAt (address: string): number | undefined {
    return this.addresses.keys().find(number => this.addresses.get(number) === address)
  }

  /** Returns a resolver for one more thread of a broker's run. */
  resolver (incarnation: Incarnation, scheduler: Scheduler): Resolver {
    const lookUp: LookUp = async host => {
      const { failure } = this
      await new Promise<void>(resolve => scheduler.later(this.lookupMs, resolve))
      const address = this.cached.get(incarnation.broker)?.[host] ?? this.#records.get(host)!
      return failure === undefined ? { addresses: [address] } : { failure }
    }
    const main = this.#mainResolvers.get(incarnation) ?? new Resolver(lookUp, scheduler)
    this.#mainResolvers.set(incarnation, main)
    return new Resolver(async (host, known) => await main.serve(host, known), scheduler)
  }
}
