/**
 * The tests of the import that need a real Apache Kafka. They share one secured broker, because its start is dear. Each
 * case closes its clients and ends its transactions, so that a later one can make a final import.
 */
import t from 'tap'
import { temporaryFolder } from '../../broker/kit.ts'
import { securityFolder } from '../../security/kit.ts'
import { plantDifferences } from '../../backup/compare/planted.ts'
import { followImport } from './guide.ts'
import { KafkaCluster } from './kafka-cluster.ts'
import { Move } from './move.ts'
import { refusesPartialLogins, refusesWriter } from './refusals.ts'
import { moveShop, shopSettings } from './shop.ts'
import { movesState } from './state-cases.ts'

const security = await securityFolder(t)
const kafka = await KafkaCluster.start(await temporaryFolder(t), security, { settings: shopSettings })
t.teardown(async () => await kafka.close())

t.test('settings, groups and rights', async t => await movesState(t, kafka, security))

t.test('a shop moves through a killed import and two refusals, and continues on RingMQ', async t => {
  const summary = await Move.run(1, async () => kafka, async move =>
    await moveShop(move, ['import'], async () => {
      await refusesPartialLogins(move, 1)
      await refusesWriter(move)
    }))
  t.pass(summary)
})

t.test('the guide', async t => await followImport(t, kafka))

t.test('a comparison names a planted difference of each kind', async t => {
  await plantDifferences(t, kafka.addresses[0]!, security, kafka.commandConfig())
})
