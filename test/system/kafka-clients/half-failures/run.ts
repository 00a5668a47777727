/**
 * `npm run trial half-failures`: faults that never end, on three real brokers under the load of four clients. Each case
 * has a cluster of its own. It prints when the last interruption of each kind of work ended, or `-` if there was none.
 *
 *   --fault A,B    only these: stalled-disk, slow-syncs, frozen, cut-inbound, cut-outbound, firewall-inbound,
 *                  firewall-outbound, firewall-rejects, cut-from-one, flapping, all-disks-slow
 *   --role A,B     what the failing broker leads: data, metadata, coordinator, jobs, all, spread
 *   --client A,B   sdk, which always runs, java, librdkafka, franz-go; a repeated name runs several times
 *   --rate N       messages of 1 kB a second, of all clients together; default 1000
 *   --gap-ms N     the time without a success that counts as an interruption; default 2000
 *   --rest-ms N    how long no leader may change; default 12000, in which a preferred leader would return
 *   --slow-ms N    how long all disks are slow; default 60000
 *   --threads N    threads of each broker; default 1
 *   --root FOLDER  runs the brokers of another checkout
 *   --kafka        freezes a broker of Apache Kafka instead, in each role
 *
 * One of three brokers has a stalled or slow disk, is frozen, or has a cut or flapping link, without end and in each
 * role. The SDK, Java, librdkafka and franz-go work with their default timeouts. In a last case, all disks are slow.
 * Work resumes within 15 s, plus a third-party client's request timeout. If such a client's leader or coordinator is
 * frozen, it may take as long as it does in Kafka (see programs.ts). Nothing is lost, leaders come to rest, and an
 * alert names the broker. Equally slow disks move no leader.
 */
import { parseArgs } from 'node:util'
import { choices, wholeNumber } from '../groups/steps.ts'
import { Results } from '../results.ts'
import { slowAllDisks } from './all-disks.ts'
import { faults } from './faults.ts'
import { freezeKafka } from './kafka.ts'
import { failOneBroker, roles } from './one-broker.ts'
import { programs } from './programs.ts'
import { type Settings, Stage } from './stage.ts'

const namesOf = <Table extends object>(table: Table): Array<keyof Table> => Object.keys(table) as Array<keyof Table>
const faultNames = [...namesOf(faults), 'all-disks-slow' as const]
const clientNames = ['sdk' as const, ...namesOf(programs)]

const { values } = parseArgs({
  options: {
    fault: { type: 'string', default: faultNames.join() },
    role: { type: 'string', default: namesOf(roles).join() },
    client: { type: 'string', default: clientNames.join() },
    rate: { type: 'string', default: '1000' },
    'gap-ms': { type: 'string', default: '2000' },
    'rest-ms': { type: 'string', default: '12000' },
    'slow-ms': { type: 'string', default: '60000' },
    threads: { type: 'string', default: '1' },
    root: { type: 'string' },
    kafka: { type: 'boolean', default: false }
  }
})
const settings: Settings = {
  programs: choices(values.client, clientNames).filter(name => name !== 'sdk'),
  rate: wholeNumber(values.rate),
  goalMs: 15_000,
  gapMs: wholeNumber(values['gap-ms']),
  restMs: wholeNumber(values['rest-ms']),
  threads: wholeNumber(values.threads),
  root: values.root
}
const chosenRoles = choices(values.role, namesOf(roles))
const slowMs = wholeNumber(values['slow-ms'])
const results = new Results()

async function runCase (name: string, work: (note: (line: string) => void) => Promise<void>): Promise<void> {
  const lines: string[] = []
  await results.run(name, () => work(line => lines.push(line)))
  results.note(lines.join('\n'))
}

if (values.kafka) {
  for (const role of chosenRoles) await runCase(`Kafka frozen, role ${role}`, note => freezeKafka(settings, role, note))
}
for (const fault of values.kafka ? [] : choices(values.fault, faultNames)) {
  if (fault === 'all-disks-slow') {
    await runCase(fault, note => Stage.use(settings, stage => slowAllDisks(stage, slowMs, note)))
    continue
  }
  for (const role of chosenRoles) {
    await runCase(
      `${fault}, role ${role}`,
      note => Stage.use(settings, stage => failOneBroker(stage, fault, role, note))
    )
  }
}
results.finish()
