/** The spells of trouble that a process of the trial goes through. Each resolves when new connections work again. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { OutageProxy } from '../../support/outage-proxy.ts'

export interface Victim {
  readonly network: OutageProxy
  freeze(ms: number): Promise<void>
  throttle(ms: number): Promise<void>
}

export const spells: Readonly<Record<string, (victim: Victim, ms: number) => Promise<void>>> = {
  async 'late responses' ({ network }, ms) {
    network.delay('responses', ms)
    await sleep(ms)
    network.recover()
  },
  async 'silent, forgotten connections' ({ network }, ms) {
    network.forget('drop')
    await sleep(ms)
  },
  async 'reset after lost responses' ({ network }, ms) {
    network.dropResponses()
    await sleep(ms / 4)
    network.goAway()
    await sleep(ms * 3 / 4)
    network.recover()
  },
  frozen: async (victim, ms) => await victim.freeze(ms),
  throttled: async (victim, ms) => await victim.throttle(ms),
  async 'late requests that their retries overtake' ({ network }, ms) {
    network.delay('requests', ms)
    await sleep(ms / 4)
    network.goAway()
    network.recover()
    await sleep(ms)
  },
  async 'silent in both directions' ({ network }, ms) {
    network.goSilent()
    await sleep(ms)
    network.recover({ keepLost: true })
  },
  async 'frozen, and then reset' (victim, ms) {
    victim.network.forget('reset')
    await victim.freeze(ms)
  }
}
