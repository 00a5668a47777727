/**
 * Four processes work on a tube with a key rate, in which each of many keys has a few jobs. That happens twice. The
 * second time, one more key has ten jobs for each of the others, one is held, the jobs of both are older and more
 * urgent, and the leader is killed while all keys wait for their rate.
 *
 * No key may exceed its rate, the held key must stay held, and the others must be about as punctual as the first time.
 */
import { fork } from 'node:child_process'
import { join } from 'node:path'
import { BrokerStorage, JobQueue } from '../../../../src/jobs/index.ts'
import { adopt } from '../../../support/process-stats.ts'
import { until } from '../../../support/until.ts'
import type { Stage } from '../delayed/stage.ts'
import type { Batch } from './key-rate-worker.ts'

const processes = 4
const jobsPerPut = 1000
/** The leader reads its clock once in a turn, and rounds it. */
const slackMs = 20

class Workers implements Disposable {
  /** By key. */
  readonly starts = new Map<string, Batch[]>()
  readonly #children

  constructor (tube: string, brokers: readonly string[]) {
    const program = join(import.meta.dirname, 'key-rate-worker.ts')
    this.#children = Array.from(
      { length: processes },
      () =>
        adopt(fork(program, [tube, ...brokers], { execArgv: [] })).on('message', (batch: Batch) => {
          for (const key of batch.keys) {
            this.starts.set(key, [...this.starts.get(key) ?? [], batch].sort((a, b) => a.gotMs - b.gotMs))
          }
        })
    )
  }

  async untilStarted (keys: readonly string[], times: number): Promise<void> {
    await until(() => {
      if (this.#children.some(({ connected }) => !connected)) throw new Error('a worker has ended')
      return keys.every(key => (this.starts.get(key)?.length ?? 0) >= times)
    }, `${keys.length} keys have started ${times} jobs each`)
  }

  /** Returns the median and the longest time by which the keys' starts with this index followed the previous ones. */
  gapsMs (keys: readonly string[], index: number): [median: number, longest: number] {
    const gaps = keys.map(key => this.starts.get(key)!).map(own =>
      Math.round(own[index]!.gotMs - own[index - 1]!.gotMs)
    )
      .sort((a, b) => a - b)
    return [gaps[gaps.length >> 1]!, gaps.at(-1)!]
  }

  /** Returns the shortest time that has certainly contained two starts of one key. */
  get closestMs (): number {
    return this.starts.values()
      .flatMap(own => own.slice(1).map(({ askedMs, gotMs }, i) => gotMs - Math.min(askedMs, own[i]!.askedMs)))
      .reduce((least, ms) => Math.min(least, ms))
  }

  [Symbol.dispose] (): void {
    for (const child of this.#children) child.kill()
  }
}

export async function paceKeys (stage: Stage): Promise<string> {
  const { addresses: brokers } = stage.cluster
  const keys = Array.from({ length: Math.ceil(stage.options.messages / 2) }, (_, i) => `customer-${i}`)
  // The rate must be what holds the keys back, even on a busy machine, and an interval must outlast an election.
  const intervalMs = Math.max(4000, keys.length)
  await using queue = await new JobQueue({ storage: new BrokerStorage({ brokers, timeout: '2m' }) }).start()
  const put = async (topic: string, some: readonly string[], times: number, priority = 1): Promise<void> => {
    const jobs = some.flatMap(key => Array(times).fill({ topic, key, body: key, priority, ttr: '1m' }))
    while (jobs.length > 0) await queue.putBatch(jobs.splice(0, jobsPerPut))
  }
  for (const tube of ['calm', 'crowded']) await queue.setLimits(tube, { keyRate: 1, keyPer: `${intervalMs}ms` })

  await put('calm', keys, 2)
  using calm = new Workers('calm', brokers)
  await calm.untilStarted(keys, 2)
  calm[Symbol.dispose]()

  await put('crowded', ['held'], 100, 0)
  const holder = (await queue.reserve('crowded', { timeout: '1m' }))!
  await queue.release(holder, { delay: '1h', holdKey: true })
  await put('crowded', ['large'], 10 * keys.length, 0)
  await put('crowded', keys, 4)
  using crowded = new Workers('crowded', brokers)
  await crowded.untilStarted(keys, 2)
  const leader = await stage.someLeader({ name: '__jobs', partitions: 1 })
  stage.faults++
  await stage.cluster.kill(leader)
  await crowded.untilStarted([...keys, 'large'], 4)
  if (crowded.starts.has('held')) throw new Error('a job of the held key has started')
  await queue.cancel(holder.id)
  await crowded.untilStarted(['held'], 1)
  await stage.cluster.start(leader)

  const closestMs = Math.round(Math.min(calm.closestMs, crowded.closestMs))
  const alone = calm.gapsMs(keys, 1)
  const [before, across, after] = [crowded.gapsMs(keys, 1), crowded.gapsMs(keys, 2), crowded.gapsMs(keys, 3)]
  const [calmText, ...texts] = [alone, before, across, after].map(gaps => gaps.join('/'))
  const seen = `${keys.length} keys had an interval of ${intervalMs} ms; the shortest time that certainly held two ` +
    `starts of one was ${closestMs} ms; their median/longest gaps were ${calmText} ms alone, and ${texts.join(', ')} ` +
    `before, across and after a failover, beside a held key and one with ${10 * keys.length} jobs`
  if (closestMs < intervalMs - slackMs) throw new Error(`a key has exceeded its rate: ${seen}`)
  if (Math.max(before[0], after[0]) > alone[0] + intervalMs / 4) throw new Error(`keys were delayed: ${seen}`)
  return seen
}
