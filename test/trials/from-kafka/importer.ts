/** Runs `ringmq backup create --from-kafka` in processes of its own, as a user who may only read. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { appendFileSync, globSync } from 'node:fs'
import { join } from 'node:path'
import type { Acl, AclOperation } from '../../../src/client/index.ts'
import { startRingmq } from '../../cli/kit.ts'
import { allow, type Right } from '../../system/stream-processors/security.ts'
import { until } from '../../support/until.ts'
import type { KafkaCluster } from './kafka-cluster.ts'

const onAll = (resourceType: Acl['resourceType'], ...operations: AclOperation[]): Right[] =>
  operations.map(operation => ({ operation, resourceType, resourceName: '*' }))

export const importerRights = [
  ...allow('Cluster', 'kafka-cluster', 'Describe', 'DescribeConfigs'),
  ...onAll('Topic', 'Read', 'DescribeConfigs'),
  ...onAll('Group', 'Describe', 'DescribeConfigs'),
  ...onAll('TransactionalId', 'Describe')
]

interface ImportOptions {
  readonly user?: string
  /** A fault, which is called once the import has begun to copy, while the process is frozen. */
  readonly meanwhile?: (kill: () => void) => unknown
}

export interface Outcome {
  /** Null if it was killed. */
  readonly code: number | null
  readonly output: string
  /** The id of the backup that the store has gained. */
  readonly id: string | undefined
  readonly metFault: boolean
}

export class Importer {
  readonly store: string
  readonly #kafka: KafkaCluster

  /** The output of all runs goes to STORE.log. */
  constructor (kafka: KafkaCluster, store: string) {
    this.#kafka = kafka
    this.store = store
  }

  async run (flags: readonly string[], { user = 'importer', meanwhile }: ImportOptions = {}): Promise<Outcome> {
    const [backups, objects] = [this.#manifests(), this.#objects()]
    const login = ['--command-config', this.#kafka.commandConfig(user)]
    const command = startRingmq(['backup', 'create', '--from-kafka', '--store', this.store, ...login, ...flags])
    const { child } = command
    const closed = once(child, 'close')
    let metFault = false
    if (meanwhile !== undefined) {
      await until(() => child.exitCode !== null || !this.#objects().isSubsetOf(objects))
      metFault = child.kill('SIGSTOP') && this.#manifests().isSubsetOf(backups)
      await Promise.try(meanwhile, () => child.kill('SIGKILL')).finally(() => child.kill('SIGCONT'))
    }
    await closed
    const output = command.stderr() + await command.until(/^/)
    appendFileSync(`${this.store}.log`, `--- ${user} ${flags.join(' ')}: exit ${child.exitCode}\n${output}`)
    const [manifest] = this.#manifests().difference(backups)
    return { code: child.exitCode, output, id: manifest?.replace(/^.*\/|\.json$/g, ''), metFault }
  }

  async succeeds (flags: readonly string[], options?: ImportOptions): Promise<Outcome> {
    const outcome = await this.run(flags, options)
    assert.ok(
      outcome.code === 0 && outcome.id !== undefined,
      `the import ended with ${outcome.code}: ${outcome.output}`
    )
    return outcome
  }

  /** Checks that the import fails, names the cause, and leaves no backup. */
  async refuses (cause: RegExp, flags: readonly string[], options?: ImportOptions): Promise<void> {
    const { code, output, id } = await this.run(flags, options)
    assert.ok(code !== null && code > 0 && id === undefined, `no refusal for ${cause}, but exit ${code}: ${output}`)
    // The warnings before the refusal name topics and groups too. Its own further lines are indented.
    assert.match(output.trim().split(/\n(?! )/).at(-1)!, cause)
  }

  #manifests (): Set<string> {
    return new Set(globSync(join(this.store, 'backups', '*', '*.json')))
  }

  #objects (): Set<string> {
    return new Set(globSync(join(this.store, 'data', '*', '*', '*')))
  }
}
