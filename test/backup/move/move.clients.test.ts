/**
 * The tests of the import that need a real Apache Kafka. They share one secured broker, because its start is dear. Each
 * case closes its clients and ends its transactions, so that a later one can make a final import.
 */
import t from 'tap'
import { temporaryFolder } from '../../broker/kit.ts'
import { runHere } from '../../cli/in-process.ts'
import { securityFolder } from '../../security/kit.ts'
import { KafkaCluster } from './kafka-cluster.ts'

t.setTimeout(1_800_000)

const security = await securityFolder(t)
const kafka = await KafkaCluster.start(await temporaryFolder(t), security)
t.teardown(async () => await kafka.close())

t.test("the command line logs in with Kafka's client properties", async t => {
  t.match(await runHere(t, ['user', 'list', '--command-config', kafka.commandConfig()]), { code: 0, stdout: /admin/ })
})
