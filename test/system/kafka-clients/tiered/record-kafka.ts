/** `npm run record tiered-kafka`: records what Kafka's tools print for Apache Kafka with its `LocalTieredStorage`. */
import { mkdtempDisposable, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { lightJavaFlags, mavenClasspath } from '../../../support/programs/jvm.ts'
import { kafkaVersion, startKafka } from '../../../support/programs/kafka.ts'
import { answersKafka } from '../../../support/programs/subjects.ts'
import { responsesFile, toolResponses } from './tools.ts'

await using folder = await mkdtempDisposable(join(tmpdir(), 'ringmq-tiered-'))
const { server, port } = await startKafka(folder.path, {
  answers: answersKafka,
  heapMegabytes: 512,
  javaFlags: lightJavaFlags,
  plugins: [await mavenClasspath('kafka-tiered', [`org.apache.kafka:kafka-storage:${kafkaVersion}:test`])],
  settings: [
    'remote.log.storage.system.enable=true',
    'remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage',
    'remote.log.metadata.manager.listener.name=PLAINTEXT',
    'remote.log.manager.task.interval.ms=500',
    `rsm.config.dir=${join(folder.path, 'remote')}`,
    ...['replication.factor', 'min.isr', 'num.partitions'].map(name =>
      `rlmm.config.remote.log.metadata.topic.${name}=1`
    ),
    'log.retention.check.interval.ms=500',
    'log.initial.task.delay.ms=0'
  ]
})
try {
  await writeFile(responsesFile, `${JSON.stringify(await toolResponses(`127.0.0.1:${port}`, folder.path), null, 2)}\n`)
} finally {
  await server.stop()
}
