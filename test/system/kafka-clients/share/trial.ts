/**
 * Third-party share consumers and Kafka's tools, on three brokers with two threads each.
 *
 * - `kills`: 50 Java consumers work on 10,000 keys through 50 kills of brokers and consumers. Each key is finished in
 *   order, and has one worker at a time.
 * - `parking`: Java and franz-go read 15,000 records behind 300 failing keys, and the leader is killed twice. Other
 *   keys pass the backlog, and no record is lost or reordered.
 * - `slow-polls,locks`: Java and franz-go read from three leaders, with polls of 0.7 of the lock. Others renew, accept
 *   late or are killed. No record is reordered or held twice, and only a killed consumer's record repeats.
 * - `restarts`: Java consumers with polls of 0.9 s work through six graceful restarts of brokers. Similar parts use
 *   franz-go and the SDK. No key waits more than 10 s, and no record repeats.
 */
import { Rig } from '../../stream-processors/rig.ts'
import { type ClientName, clientNames, Host } from '../groups/host.ts'
import { acknowledges, renews } from './acknowledgements.ts'
import {
  acceptsLate,
  bufferingClients,
  outlivesDeadMember,
  pollsSlowly,
  type PollsSize,
  renewsBeforeBuffer
} from './locks.ts'
import { type KillsSize, survivesKills } from './kills.ts'
import { passesParkedKeys } from './parking.ts'
import { type RestartsSize, survivesRestarts } from './restarts.ts'
import { consoleTools, performanceTool } from './tools.ts'

const explicitly = (rig: Rig, client: ClientName): Array<Promise<void>> =>
  [false, true].map(async isOrdered => await acknowledges(rig, client, 'explicit', isOrdered))

/** The checks of a part run at the same time. */
const parts = {
  java: rig => [...explicitly(rig, 'java'), acknowledges(rig, 'java', 'implicit', true)],
  'franz-go': rig => explicitly(rig, 'franz-go'),
  'confluent-kafka': rig => explicitly(rig, 'confluent-kafka'),
  // confluent-kafka cannot renew a lock.
  renewal: (rig, { lockMs }) => [renews(rig, 'java', lockMs), renews(rig, 'franz-go', lockMs)],
  'slow-polls': (rig, size) => bufferingClients.map(async client => await pollsSlowly(rig, client, size)),
  locks: (rig, { pollLockMs }) =>
    bufferingClients.flatMap(client =>
      [acceptsLate, renewsBeforeBuffer, outlivesDeadMember].map(async check => await check(rig, client, pollLockMs))
    ),
  console: rig => [consoleTools(rig)],
  performance: rig => [performanceTool(rig)],
  restarts: (rig, size) => [survivesRestarts(rig, 'java', size)],
  'restarts-franz-go': (rig, size) => [survivesRestarts(rig, 'franz-go', size)],
  'restarts-sdk': (rig, size) => [survivesRestarts(rig, 'sdk', size)],
  parking: (rig, { lockMs }) => [passesParkedKeys(rig, lockMs)],
  kills: (rig, size) => [survivesKills(rig, size)]
} satisfies Record<string, (rig: Rig, size: KillsSize & RestartsSize & PollsSize) => Array<Promise<void>>>

type Part = keyof typeof parts
export const partNames = Object.keys(parts) as Part[]

export async function runShare (
  names: readonly Part[],
  size: KillsSize & RestartsSize & PollsSize,
  seed: number
): Promise<void> {
  await Host.prepare(clientNames)
  await Rig.run(
    { kills: size.kills, workers: 0, seed, flags: ['--threads=2', '--thread-placement=spread'] },
    async rig => {
      for (const name of names) {
        const startedAt = performance.now()
        await Promise.all(parts[name](rig, size))
        console.log(`${name}: passed in ${Math.round((performance.now() - startedAt) / 1000)} s`)
      }
    }
  )
}
