import t from 'tap'
import { open } from './kit.ts'

const ttrMs = 20_000

for (const change of ['failOver', 'restart'] as const) {
  t.test(`a dead worker's job returns although no leader stays for its TTR: ${change}`, async t => {
    const jobs = await open(t, {}, { initial: [1, 2, 3] })
    const id = await jobs.put('x', { ttrMs })
    await jobs.claim()
    const states: string[] = []
    for (let i = 0; i < 7; i++) {
      await jobs[change]()
      await jobs.cluster.run(ttrMs / 4)
      states.push(await jobs.state(id))
    }
    t.same([states[2], states[6]], ['reserved', 'ready'])
  })
}
