/**
 * Clusters of real processes that are broken on purpose while clients work on them. Not part of the fast tests.
 *
 * `npm run trial cluster -- [--minutes M] [--seed S] [--cases kill-leader,pause,…] [--brokers 3] [--network
 * auto|namespaces|proxy|plain] [--groups] [--messages 20000] [--again]`
 *
 * Without minutes each case runs once, as short as it can be: three to five minutes.
 *
 * `--cases` also takes the first word of a name, such as `kill`, and `--messages` sizes those with messages or jobs.
 * The files cases.ts here and in `compaction` and `delayed` describe each case.
 * `--root DIR` tests another checkout. By default the test drops packets between network namespaces, which needs
 * `unshare`, `nsenter` and `ip`. Otherwise it uses proxies, which cannot cut off clients.
 *
 * Each round starts three brokers with 6 partitions, 3 replicas and `min.insync.replicas` 2, and runs idempotent
 * producers, with `acks=all` or `acks=1`, and readers. While a majority is up, each partition must acknowledge a write
 * every 20 s. After the faults, all replicas must be in sync within a minute, the history must pass the checker, every
 * broker must exit with 0, and the logs on disk must match. After compaction, each replica's files must give the
 * acknowledged table.
 *
 * `test/system/cluster/checker.ts` searches the clients' history for records that are lost, duplicated, reordered or invented,
 * and for readers that skip or go back. It uses the anomaly names of Jepsen's Kafka workload, where `int-` means within
 * one fetch or batch. An operation without a response may happen later or never. A deposed leader's stale end offset is
 * only noted, as Kafka allows it too.
 */
import { fileURLToPath } from 'node:url'
import { currentCommit, median } from '../../../bench/harness.ts'
import { Campaign } from './campaign.ts'
import { cases as loadCases, longOnly } from './cases.ts'
import { compactionCases } from './compaction/cases.ts'
import { delayedCases } from './delayed/cases.ts'
import { enterNamespaces, isInside } from '../../support/namespaces.ts'
import { openNetwork, type NetworkKind } from '../../support/network.ts'
import { faultOptions } from './options.ts'

const options = faultOptions(process.argv.slice(2))
const cases = { ...loadCases, ...delayedCases, ...compactionCases }
const isMeant = (name: string, wanted: string): boolean => name === wanted || name.startsWith(`${wanted}-`)
const unknown = options.cases.filter(wanted => !Object.keys(cases).some(name => isMeant(name, wanted)))
if (unknown.length > 0) throw new Error(`--cases ${unknown.join()}: there are ${Object.keys(cases).join()}`)

let kind: NetworkKind = options.network === 'auto' ? 'proxy' : options.network
if (isInside()) {
  kind = 'namespaces'
} else if (options.network === 'auto' || options.network === 'namespaces') {
  const result = await enterNamespaces([fileURLToPath(import.meta.url), ...process.argv.slice(2)])
  if (typeof result === 'number') process.exit(result)
  console.log(`network namespaces are not permitted here (${result})`)
  if (options.network === 'namespaces') process.exit(1)
}

const network = await openNetwork(kind, options.brokers)
const about = {
  namespaces: 'a network namespace for each broker, packets are dropped',
  proxy: 'proxies on the loopback hold bytes back',
  plain: 'the loopback, unbroken'
}[kind]
console.log(`seed=${options.seed} network=${kind}: ${about}`)
const campaign = new Campaign(options, currentCommit())
const chosen = Object.entries(cases).filter(([name]) =>
  options.cases.length === 0
    ? options.minutes > 0 || !longOnly.includes(name)
    : options.cases.some(wanted => isMeant(name, wanted))
)
const { passed, failed, skipped, seconds, operations, records, faults, gapsMs } = await campaign.run(
  chosen,
  network,
  line => console.log(line)
)
await network.close()
console.log(
  `${passed} passed, ${failed} failed, ${skipped} skipped; ${faults} faults in ${
    (seconds / 60).toFixed(1)
  } minutes, ${operations} operations, ${records} records, silences of ${
    gapsMs.length === 0 ? 0 : median(gapsMs)
  } ms in the middle and ${Math.max(0, ...gapsMs)} ms at most`
)
process.exit(failed === 0 && passed > 0 ? 0 : 1)
