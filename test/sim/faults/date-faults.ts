/** Wrong dates that matter to schedules. Only seeds with schedules have them. */
import type { FaultKind } from './fault-kind.ts'

export const dateFaults: readonly FaultKind[] = [
  {
    // A step of seconds is accepted at once. It stays, so the brokers disagree about which ticks have passed.
    name: 'clock-step',
    lastsMs: 0,
    begin: (_field, broker, strength) => {
      broker.clock.jump(Math.floor((strength - 0.5) * 6000))
      return () => {}
    }
  },
  {
    // A broker that starts with a wrong date has no reason to doubt it.
    name: 'wrong-date',
    once: true,
    lastsMs: 10_000,
    begin: (_field, broker, strength) => {
      const ms = Math.floor((4 + strength) * 3_600_000)
      broker.kill()
      broker.clock.jump(ms)
      broker.start()
      return () => broker.clock.jump(-ms)
    }
  }
]
