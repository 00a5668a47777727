/** How often a thread reports the tubes that its clients use. */
import t from 'tap'
import type { JobsIo } from '../../../src/net/beanstalk/jobs-io.ts'
import { TubeReferences } from '../../../src/net/beanstalk/tube-references.ts'

t.test('large reports do not pile up before a busy leader', async t => {
  const [sizes, confirmations]: [number[], Array<() => void>] = [[], []]
  const io = {
    now: 0,
    turnEnd: () => {},
    tell: ({ tubes }: { tubes: unknown[] }) => sizes.push(tubes.length),
    confirmTubes: (done: () => void) => confirmations.push(done)
  }
  const references = new TubeReferences(io as unknown as JobsIo)
  for (let round = 0; round < 3; round++, io.now += 1000) {
    for (let index = 0; index < 100; index++) references.change(`${round}-${index}`, 0, 1)
    references.maybeTell()
  }
  t.same(sizes, [101])
  confirmations.pop()!()
  references.maybeTell()
  t.same(sizes, [101, 301])
})

t.test('a deferred report is sent once after the last client has left', async t => {
  const sizes: number[] = []
  const io = { now: 0, turnEnd: () => {}, tell: ({ tubes }: { tubes: unknown[] }) => sizes.push(tubes.length) }
  const references = new TubeReferences(io as unknown as JobsIo)
  for (const watching of [1, -1]) {
    references.change('emails', 0, watching)
    references.maybeTell()
  }
  t.same(sizes, [2])
  references.sweep(false)
  references.sweep(false)
  t.same(sizes, [2, 1])
})
