/** Bugs in how brokers look each other's names up. */
import { Resolver } from '../../../src/net/peers/resolver.ts'
import { undoAll } from '../undo.ts'
import { type Mutation, override } from './mutation.ts'

function forgetAddresses (): () => void {
  const failing = new WeakSet<Resolver>()
  return undoAll(
    override(Resolver.prototype, 'refresh', truth =>
      async function (this: Resolver, host) {
        const resolution = await truth.call(this, host)
        if (resolution.failure === undefined) failing.delete(this)
        else failing.add(this)
        return resolution
      }),
    override(Resolver.prototype, 'known', truth =>
      function (this: Resolver, host) {
        return failing.has(this) ? undefined : truth.call(this, host)
      })
  )
}

export const names: readonly Mutation[] = [
  {
    name: 'forget-addresses',
    bug: 'a broker cannot dial its peers while lookups fail',
    scenario: 'names-fail',
    seed: 1,
    inject: forgetAddresses
  },
  {
    name: 'keep-first-addresses',
    bug: 'a broker never looks a known name up again',
    scenario: 'names-swap',
    seed: 1,
    inject: () => override(Resolver.prototype, 'refresh', truth =>
      async function (this: Resolver, host) {
        const addresses = this.known(host)
        return addresses === undefined ? await truth.call(this, host) : { addresses }
      })
  }
]
