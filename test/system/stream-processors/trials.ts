/** The trials of Kafka's ecosystem. Each gets a new cluster, and returns a line that says what it checked. */
import type { Results } from '../kafka-clients/results.ts'
import { connect } from './connect.ts'
import { debezium } from './debezium.ts'
import { flink } from './flink.ts'
import { mirror } from './mirror.ts'
import { kafkaGo, kafkaPython2 } from './plain-clients.ts'
import { faust, quix } from './python.ts'
import { Rig, type Size } from './rig.ts'
import { sparkDStream, sparkStructured } from './spark.ts'
import { streamsRestore } from './streams-restore.ts'
import { streams } from './streams.ts'

export const trials: Readonly<Record<string, (rig: Rig) => Promise<string>>> = {
  streams,
  connect,
  mirror,
  quix,
  faust,
  debezium,
  flink: async rig => await flink(rig, 'INCREMENTING'),
  'flink-pooling': async rig => await flink(rig, 'POOLING'),
  'spark-structured': sparkStructured,
  'spark-dstream': sparkDStream,
  'kafka-go': kafkaGo,
  'kafka-python-2': kafkaPython2,
  'streams-restore': streamsRestore
}

export async function runTrials (names: readonly string[], size: Size, results: Results): Promise<void> {
  for (const name of names) {
    await results.run(name, async () =>
      await Rig.run(size, async rig => {
        console.log(`${name}: ${await trials[name]!(rig)}`)
        // A program may try more than it needs, and go on without it.
        for (const denial of await rig.security?.denials() ?? []) console.log(`${name}: denied ${denial}`)
      }))
  }
}
