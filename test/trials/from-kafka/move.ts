/** One move: a Kafka, a cluster of RingMQ that has not started yet, and the switch from one to the other. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { javaSettings } from '../../system/kafka-clients/login-settings.ts'
import type { Properties } from '../../system/stream-processors/java.ts'
import { Rig, waitMsMax } from '../../system/stream-processors/rig.ts'
import { allow } from '../../system/stream-processors/security.ts'
import { succeed } from '../backup/operator.ts'
import { Importer, importerRights } from './importer.ts'
import type { KafkaCluster } from './kafka-cluster.ts'
import { assertEqualClusters } from './verdict.ts'
import { type Survey, Witness } from './witness.ts'

export class Move {
  readonly rig: Rig
  readonly kafka: KafkaCluster
  readonly witness: Witness
  readonly importer: Importer

  private constructor (rig: Rig, kafka: KafkaCluster, witness: Witness) {
    this.rig = rig
    this.kafka = kafka
    this.witness = witness
    this.importer = new Importer(kafka, join(rig.folder, 'store'))
  }

  /** @param brokers  the size of RingMQ's cluster */
  static async run<T> (
    brokers: number,
    kafkaFor: (rig: Rig) => Promise<KafkaCluster>,
    trial: (move: Move) => Promise<T>
  ): Promise<T> {
    return await Rig.run(
      { kills: 0, workers: 0, seed: 1, brokers, isSecured: true, startsBrokers: true },
      async rig => {
        const witness = await Witness.start(rig)
        const kafka = await kafkaFor(rig)
        await kafka.addUser('importer', importerRights)
        return await trial(new Move(rig, kafka, witness))
      }
    )
  }

  /** Returns the properties with which Kafka's Java client logs in to RingMQ. */
  properties (username = 'admin'): Properties {
    const { adminPassword: password, paths, dir } = this.rig.security!.folder
    return {
      'bootstrap.servers': this.rig.brokers,
      ...javaSettings({ mechanism: 'SCRAM-SHA-512', username, password, caFile: paths.ca, folder: dir })
    }
  }

  /**
   * Makes the final import, restores and compares it, and recreates the users. Kafka's clients must have stopped.
   * @returns what RingMQ then has, and a line that says what was compared
   */
  async switchOver (users: readonly string[]): Promise<{ survey: Survey, summary: string }> {
    const { rig, kafka, witness, importer } = this
    const { cluster, security } = rig
    await this.groupsAreEmpty()
    const { id, output } = await importer.succeeds(['--final'])
    const restore = ['--restore-from', importer.store, '--restore-backup', id!]
    await Promise.all(cluster.nodes.map(async ({ index }) => await cluster.start(index, restore)))
    await cluster.isWhole(waitMsMax)
    const logins = ['--profile', security!.folder.paths.profile, '--kafka-profile', kafka.commandConfig('importer')]
    for (const flags of [[], ['--full']]) await succeed(['backup', 'compare', ...logins, ...flags])

    const survey = await witness.survey(this.properties())
    const summary = assertEqualClusters(await witness.survey(kafka.properties()), survey, output)
    for (const user of users) {
      assert.match(output, new RegExp(`SCRAM.*\\b${user}\\b`), 'the import lists the users that must be recreated')
      await rig.client.admin().setUser(user, { password: security!.folder.adminPassword, disconnect: false })
    }
    // This waits until every broker knows a later user, and therefore the earlier ones too.
    await security!.addUser(rig, 'later', 'SCRAM-SHA-256', allow('Topic', 'later', 'Read'))
    return { survey, summary }
  }

  /** A member that stops without leaving, as Kafka Streams does, stays until its session expires. */
  async groupsAreEmpty (): Promise<void> {
    await this.rig.eventually(async () =>
      assert.deepEqual((await this.kafka.client.admin().listGroups()).filter(({ state }) => !/empty/i.test(state)), [])
    )
  }
}
