import t from 'tap'
import { Lifecycle } from '../../src/client/lifecycle.ts'

function open (): { lifecycle: Lifecycle, steps: string[], work: PromiseWithResolvers<void> } {
  const steps: string[] = []
  const work = Promise.withResolvers<void>()
  const drain = async (): Promise<void> => {
    steps.push('drain')
    await work.promise
  }
  return {
    lifecycle: new Lifecycle({
      drain,
      release: () => {
        steps.push('release')
      }
    }),
    steps,
    work
  }
}

t.test('every close waits for the same drain, also one by a listener of the signal', async t => {
  const { lifecycle, steps, work } = open()
  const closes: Array<Promise<void>> = []
  lifecycle.draining.addEventListener('abort', () => closes.push(lifecycle.close()))
  t.equal(lifecycle.state, 'running')
  closes.push(lifecycle.close(), lifecycle.close(3_600_000))
  t.same([lifecycle.state, steps], ['draining', ['drain']])
  work.resolve()
  await Promise.all(closes)
  await lifecycle.close()
  t.same([lifecycle.state, steps, lifecycle.expired.aborted], ['closed', ['drain', 'release'], false])
})

t.test('the earliest timeout ends all calls', async t => {
  const { lifecycle, steps } = open()
  await Promise.all([lifecycle.close(), lifecycle.close(3_600_000), lifecycle.close(1)])
  t.same([lifecycle.state, steps, lifecycle.expired.aborted], ['closed', ['drain', 'release'], true])
})

t.test('a drain that fails is followed by the release', async t => {
  const { lifecycle, steps, work } = open()
  const closing = lifecycle.close()
  work.reject(new Error('no'))
  await t.rejects(closing, { message: 'no' })
  t.same([lifecycle.state, steps], ['closed', ['drain', 'release']])
})
