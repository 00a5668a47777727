/** The totals of tubes, and the choice of tubes for monitoring. */
import t from 'tap'
import { jobOf, type Jobs, limitsRequest, open } from './kit.ts'

const survey = async (jobs: Jobs, limit: number, options: object = {}): Promise<any> =>
  await jobs.call({
    kind: 'list-tubes',
    tube: '',
    limit,
    survey: { watched: [], alertingMax: 0, waitMs: 60_000, ...options }
  })
const namesOf = ({ tubes }: any): string[] => tubes.map(({ name }: any) => name)

async function work (jobs: Jobs, tube: string, to = 'deleted'): Promise<void> {
  await jobs.put('x', { tube })
  const [{ id, token }] = await jobs.claim({ tubes: [tube] })
  await jobs.finish(id, token, to)
}

t.test("the totals outlast an empty tube, but those of beanstalkd's statistics do not", async t => {
  const jobs = await open(t)
  for (let count = 0; count < 3; count++) await work(jobs, 'mail')
  t.same(await jobs.tubes(), [], 'the tube does not exist')
  t.match((await survey(jobs, 9)).tubes, [{ name: 'mail', put: 3, deleted: 3, ready: 0 }])
  await jobs.put('x', { tube: 'mail' })
  t.match(await jobs.tubes(), [{ put: 4, deleted: 3 }])
  const { tubes } = await jobs.call({ kind: 'list-tubes', tube: 'mail', limit: 1, sinceCreation: true })
  t.match(tubes, [{ put: 1, deleted: 0 }])
})

t.test('the totals of the longest unused tubes are forgotten', async t => {
  const jobs = await open(t)
  await work(jobs, 'old')
  for (let round = 0; round < 11; round++) {
    await work(jobs, 'busy')
    await jobs.claim({ tubes: Array.from({ length: 1000 }, (_, at) => `${round}-${at}`) })
    await jobs.cluster.run(1000)
  }
  t.match((await survey(jobs, 9)).tubes, [{ name: 'busy', put: 11 }])
})

t.test('a rate covers the time since the last period, also in a tube that is empty', async t => {
  const jobs = await open(t)
  const { clock } = jobs.cluster.scheduler
  await work(jobs, 'mail')
  await survey(jobs, 9, { endsPeriod: true })
  const startMs = clock.monotonicMs()
  for (let count = 0; count < 6; count++) await work(jobs, 'mail')
  await jobs.cluster.run(2000 - (clock.monotonicMs() - startMs))
  for (const endsPeriod of [false, true, false]) {
    const [{ putRate, deletedRate }] = (await survey(jobs, 9, { endsPeriod })).tubes
    t.same([putRate, deletedRate].map(Math.round), [3, 3])
  }
  await jobs.cluster.run(2000)
  t.match((await survey(jobs, 9)).tubes, [{ putRate: 0, deletedRate: 0 }])
})

t.test('a survey judges all tubes, lists the watched ones, and counts what it leaves out', async t => {
  const jobs = await open(t)
  const put = async (prefix: string, delayMs: number): Promise<unknown> =>
    await jobs.call({
      kind: 'put-jobs',
      jobs: Array.from({ length: 20 }, (_, at) => jobOf('x', { tube: prefix + at, delayMs }))
    })
  await put('bank-later-', 3_600_000)
  await put('bank-now-', 0)
  await work(jobs, 'shop-fails', 'buried')
  await jobs.call(limitsRequest({ concurrency: 1 }, 'shop-held'))
  for (const tube of ['shop-waits', 'shop-held', 'shop-held']) await jobs.put('x', { tube })
  await jobs.claim({ tubes: ['shop-held'] })
  await jobs.cluster.run(3000)
  const listed = await survey(jobs, 0, { alertingMax: 2, waitMs: 2000, watched: ['bank-later-7', 'unknown'] })
  t.same(namesOf(listed), ['bank-later-7', 'bank-now-0', 'shop-fails', 'shop-waits'])
  t.match(listed, { omitted: 39, omittedBuried: 0, omittedWaiting: 19 })
})
