/** Implements `ringmq backup compare`, which checks a restored cluster against the Kafka that it was imported from. */
import { compareClusters, type Comparison } from '../../backup/compare/compare.ts'
import type { Findings } from '../../backup/compare/findings.ts'
import type { Side } from '../../backup/compare/side.ts'
import { KafkaIo, type KafkaIoOptions } from '../../backup/kafka/kafka-io.ts'
import { parseBroker } from '../../base/address.ts'
import { Cluster } from '../../client/cluster/cluster.ts'
import { AccessError } from '../../client/errors/access-error.ts'
import { ConnectionError } from '../../client/errors/connection-error.ts'
import { clientConfig, placeOf, type Session } from '../client-session.ts'
import { CliError, describeFailure, type FailurePlace, usageError, withCaKey } from '../failure.ts'
import { credentialsOf, securityOptions } from '../profiles/profile.ts'
import { chooseTarget } from '../profiles/target.ts'
import { printJson, printLine } from '../terminal/output.ts'
import { showProgress, warnOverProgress } from '../terminal/progress.ts'
import { plural } from '../terminal/table.ts'
import { excludedTopics } from './excluded-topics.ts'

export interface CompareFlags {
  readonly kafka?: string[]
  readonly kafkaProfile?: string
  readonly exclude?: readonly string[]
  readonly full?: boolean
  readonly json?: boolean
}

export async function compareWithKafka ({ cluster, config, given }: Session, flags: CompareFlags): Promise<void> {
  const { exclude = [], full = false, json } = flags
  const excluded = excludedTopics(exclude, { fromKafka: true })
  const { kafka, caKey } = await openKafka(flags, config.timeoutMs)
  const bar = await showProgress('comparing {bar} {percentage}%  {eta_formatted} left', 1)
  // A failure in one cluster must also end the retries in the other.
  const ending = new AbortController()
  const options = { signal: ending.signal, waitMs: given.has('timeoutMs') ? config.timeoutMs : undefined }
  const sides = [
    sideOf('Kafka', kafka, { ...options, caKey }),
    sideOf('RingMQ', cluster, { ...options, place: placeOf(config) })
  ] as const
  const comparison = await compareClusters(sides, { excluded, full, onProgress: share => bar?.update(share) })
    .finally(() => {
      bar?.stop()
      ending.abort()
      kafka.close()
    })
  if (json === true) printJson(asJson(comparison, full))
  else print(comparison, full)
  const { count } = comparison.differences
  if (count > 0) throw new CliError(`found ${plural(count, 'difference')} between Kafka and RingMQ`)
}

/** Only the flags name Kafka and its login, because the environment and the default profile are RingMQ's. */
async function openKafka ({ kafka, kafkaProfile = '' }: CompareFlags, timeoutMs: number) {
  if (kafka === undefined && kafkaProfile === '') {
    throw usageError('name Kafka with --kafka HOST:PORT or --kafka-profile')
  }
  try {
    const { brokers, profile } = chooseTarget(
      { profile: kafkaProfile },
      { list: clientConfig({ broker: kafka }).brokerAddrs, from: kafka === undefined ? 'default' : 'flag' }
    )
    const security = securityOptions(await credentialsOf(profile))
    return { kafka: new Cluster({ brokers: brokers.map(parseBroker), timeoutMs, ...security }), caKey: profile?.caKey }
  } catch (error) {
    const { text, code } = describeFailure(error)
    throw new CliError(text.replaceAll('--broker', '--kafka').replaceAll('--profile', '--kafka-profile'), code)
  }
}

function sideOf (
  name: Side['name'],
  cluster: Cluster,
  { place, caKey, ...options }: KafkaIoOptions & { readonly place?: FailurePlace, readonly caKey?: string }
): Side {
  const io = new KafkaIo(cluster, { ...options, onWait: text => warnOverProgress(`${name}: ${text}`) })
  const fail = (error: unknown): never => {
    const { text, code } = describeFailure(error, place)
    const needsAdvice = name === 'Kafka' && (error instanceof ConnectionError || error instanceof AccessError)
    const advice = needsAdvice ? '; check --kafka and --kafka-profile' : ''
    throw new CliError(`${name}: ${withCaKey(text, caKey)}${advice}`, code)
  }
  return { name, io, fail }
}

const asJson = ({ compared, differences, expected }: Comparison, full: boolean): object => ({
  equal: differences.count === 0,
  full,
  compared,
  differenceCount: differences.count,
  differences: differences.listed,
  expectedCount: expected.count,
  expected: expected.listed
})

function print ({ compared, differences, expected }: Comparison, full: boolean): void {
  printFindings('expected changes:', expected)
  printFindings('differences:', differences)
  const { topics, partitions, groups, acls, quotas } = compared
  const counts = [plural(topics, 'topic'), plural(groups, 'group'), plural(acls, 'ACL'), plural(quotas, 'quota')]
  printLine(
    `compared ${counts.join(', ')}, and ${full ? 'all' : 'the last'} messages of ${plural(partitions, 'partition')}`
  )
  if (differences.count === 0) printLine(`found no differences${full ? '' : '; --full compares all messages'}`)
}

function printFindings (title: string, { count, listed }: Findings): void {
  if (count > 0) printLine(title)
  for (const { subject, text } of listed) printLine(`  ${subject}: ${text}`)
  if (count > listed.length) printLine(`  and ${count - listed.length} more of the same kinds`)
}
