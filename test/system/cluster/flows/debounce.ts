/**
 * The leader of the job queue dies with debounced puts in flight, which the program has not awaited. The last put of
 * each id runs, and no put runs after a newer one. There is one kill for each 500 puts, and each is judged on its own.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { jobsTopic } from '../../../../src/protocol/domain/internal-topics.ts'
import { BrokerStorage, JobQueue, Task } from '../../../../src/jobs/index.ts'
import { until } from '../../../support/until.ts'
import type { Stage } from '../delayed/stage.ts'

const topic = 'debounced'
const idCount = 5
const putsPerKill = 500

export async function killAmongDebounces (stage: Stage): Promise<string> {
  const { messages: count } = stage.options
  const open = async (): Promise<JobQueue> =>
    await new JobQueue({ storage: new BrokerStorage({ brokers: stage.cluster.addresses, timeout: 120_000 }) }).start()
  await using producer = await open()
  await using worker = await open()
  /** By debounce id, the numbers of the puts that have run. */
  const runs = Array.from({ length: idCount }, (): number[] => [])
  const handler = async (number: number): Promise<void> => {
    runs[number % idCount]!.push(number)
    await pause(stage.below(20))
  }
  new Task(worker, { topic, concurrency: 2 * idCount, handler }).start()
  const ids: number[] = []
  for (let start = 0; start < count; start += putsPerKill) {
    const end = Math.min(count, start + putsPerKill)
    ids.push(...await putThroughKill(stage, producer, start, end))
    await until(async () => Object.values(await worker.stats(topic)).every(jobs => jobs === 0), 'no job is left')
    for (const [id, numbers] of runs.entries()) {
      const wrong = numbers.findIndex((number, index) => index > 0 && number <= numbers[index - 1]!)
      if (wrong !== -1) throw new Error(`put ${numbers[wrong]} has run after put ${numbers[wrong - 1]}`)
      if ((numbers.at(-1) ?? -1) < end - idCount) throw new Error(`the last put of id ${id} before ${end} has not run`)
    }
  }
  if (new Set(ids).size !== count) throw new Error('two puts have got the same job id')
  return `${count} debounced puts with ${idCount} ids under ${Math.ceil(count / putsPerKill)} leader kills: ` +
    `${runs.flat().length} ran, among them the last of each id, and none twice or after a newer one`
}

/** Puts the numbers from `start` to `end`, and returns the ids of their jobs. */
async function putThroughKill (stage: Stage, queue: JobQueue, start: number, end: number): Promise<number[]> {
  const leader = await stage.someLeader({ name: jobsTopic.name, partitions: 1 })
  const killAt = start + stage.below(end - start)
  const puts: Array<Promise<number>> = []
  for (let number = start; number < end; number++) {
    const put = queue.put(topic, String(number), { debounceId: String(number % idCount), delay: stage.below(3) })
    // A failure is reported below.
    put.catch(() => {})
    puts.push(put)
    if (stage.below(4) === 0) await pause(stage.below(20))
    if (number === killAt) await stage.cluster.kill(leader)
  }
  stage.faults++
  await stage.cluster.start(leader)
  return await Promise.all(puts)
}
