/**
 * `npm run record clients`: lets every client work through a proxy that notes its requests, and writes what it
 * did and how it went to `recorded.json`, which docs/reference/compatibility.md is made from.
 *
 *   --client A,B   only these clients; the others stay as they were recorded before
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import type { AnyApi } from '../../../../src/protocol/api.ts'
import { apis } from '../../../../src/protocol/apis.ts'
import { clients } from '../clients.ts'
import { jobClients } from '../jobs/clients.ts'
import { runJobSuite } from '../jobs/suite.ts'
import { startOwnBroker } from '../own-broker.ts'
import { Results } from '../results.ts'
import { ringmq } from '../ringmq.ts'
import { runSuite } from '../suite.ts'
import { type Recorded, readRecorded, writeRecorded } from './recorded.ts'
import { type SeenRequest, startRequestProxy } from './request-proxy.ts'
import { software } from './software.ts'

const checks = [
  'quick',
  'values',
  'codecs',
  'idempotent',
  'group',
  'topics',
  'discovery',
  'cooperative',
  'transactions'
]
const apiNames = new Map((Object.values(apis) as AnyApi[]).map(({ key, name }) => [key, name]))
/**
 * What the checks themselves send. They use kafkajs to make topics and to read what others have written: that is its
 * own work, too.
 */
const idsOfChecks: Readonly<Record<string, string | undefined>> = {
  'clients-test': 'kafkajs',
  'stored-batches': undefined,
  raw: undefined
}

/** Results that also know whose they are, and which requests came meanwhile. */
class RecordedResults extends Results {
  readonly clients = new Map<
    string,
    { readonly checks: Record<string, boolean>, readonly versions: Map<string, Set<number>> }
  >()
  #current = ''

  override async run (title: string, work: () => Promise<unknown>): Promise<boolean> {
    const [client, check] = title.split(': ') as [string, string]
    this.#current = client
    const isPassed = await super.run(title, work)
    if (check !== 'can be had') this.#of(client).checks[check] = isPassed
    return isPassed
  }

  see ({ apiKey, version, clientId }: SeenRequest): void {
    const client = clientId in idsOfChecks ? idsOfChecks[clientId] : this.#current
    if (client === undefined) return
    const { versions } = this.#of(client)
    const name = apiNames.get(apiKey) ?? String(apiKey)
    versions.set(name, (versions.get(name) ?? new Set()).add(version))
  }

  #of (client: string): { checks: Record<string, boolean>, versions: Map<string, Set<number>> } {
    if (!this.clients.has(client)) this.clients.set(client, { checks: {}, versions: new Map() })
    return this.clients.get(client)!
  }
}

const { values } = parseArgs({ options: { client: { type: 'string' } } })
const names = values.client?.split(',')
const isChosen = ({ name }: { readonly name: string }): boolean => names?.includes(name) ?? name !== ringmq.name
const known = [...clients, ...jobClients].map(({ name }) => name)
for (const name of names ?? []) {
  if (!known.includes(name)) throw new Error(`--client ${name}: there are ${known.join(', ')}`)
}

const results = new RecordedResults()
const directory = await mkdtemp(join(tmpdir(), 'ringmq-compatibility-'))
const proxy = await startRequestProxy(request => results.see(request))
const broker = await startOwnBroker(directory, ['--advertised-port', String(proxy.port)])
try {
  proxy.targetPort = Number(broker.address.split(':')[1])
  await runSuite(
    { broker: `127.0.0.1:${proxy.port}`, clients: clients.filter(isChosen), checks, fileBytes: 0 },
    results
  )
} finally {
  await broker.stop()
  proxy.close()
  await rm(directory, { recursive: true, force: true })
}
await runJobSuite({ server: undefined, clients: jobClients.filter(isChosen), checks: ['jobs'] }, results)

const recorded: Record<string, Recorded> = { ...readRecorded() }
for (const [client, { checks, versions }] of results.clients) {
  // Others only show what the checks did with them.
  if (Object.keys(checks).length === 0) continue
  const requests = Object.fromEntries(
    [...versions].sort(([a], [b]) => a < b ? -1 : 1).map((
      [name, seen]
    ) => [name, [...seen].sort((a, b) => a - b).join(', ')])
  )
  const { title, language, version } = software[client]!
  recorded[client] = {
    title,
    language,
    version: await version(),
    checks,
    requests: jobClients.some(({ name }) => name === client) ? null : requests
  }
}
writeRecorded(
  Object.fromEntries(
    Object.keys(software).flatMap(client => recorded[client] === undefined ? [] : [[client, recorded[client]]])
  )
)
results.finish()
