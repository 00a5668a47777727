/** A rehearsal prints the obstacles that a final import refuses, all at once. */
import t, { type Test } from 'tap'
import { kafkaWaits } from '../../../src/backup/kafka/kafka-io.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { runHere } from '../../cli/in-process.ts'
import { override } from '../../support/override.ts'
import { openSite } from './site.ts'

/** The coordinator knows one transaction, in which producer 1 writes to `live`. */
async function siteWithCoordinator (t: Test, onListing = (): unknown => undefined) {
  const site = await openSite(t)
  Object.assign(site.kafka.versions, { listTransactions: 0, describeTransactions: 0, describeProducers: 0 })
  const pay = { transactionalId: 'pay', producerId: 1, state: 'Ongoing', topics: [{ name: 'live', partitions: [0] }] }
  const describe = (transactionalId: string): object =>
    transactionalId === 'pay'
      ? { ...pay, errorCode: 0 }
      : { transactionalId, errorCode: ErrorCode.TRANSACTIONAL_ID_NOT_FOUND }
  site.kafka.intercept = (api, request) => {
    if (api === 'describeTransactions') return { transactions: request.transactionalIds.map(describe) }
    if (api !== 'listTransactions') return undefined
    onListing()
    return { errorCode: 0, transactions: [pay] }
  }
  return site
}

t.test('both runs name the same obstacles, each with its remedy', async t => {
  const { kafka, run, command } = await siteWithCoordinator(t)
  kafka.create('clicks', { 'min.insync.replicas': '2' }).replicaNodes = [0, 2]
  kafka.create('live').transact(1, 'a')
  kafka.create('stuck').write('a').transact(2, 'b').transact(1, 'c').write('d')
  const final = await runHere(t, [...command, '--final'])
  const refused = final.stderr.match(/(?<=^ {2}- ).*/gm)
  t.equal(final.code, 7)
  t.match(refused, [
    /clicks-0.*start broker 2/,
    /hanging.*abort --topic stuck --partition 0 --start-offset 1.*find-hanging/,
    /hanging.*abort --topic stuck --partition 0 --start-offset 2/,
    /transactions are open \(pay\); stop/,
    /open transactions \(live-0\); stop/
  ])
  t.same((await run()).stderr.match(/(?<=--final would fail now: ).*/g), refused)
})

t.test('a transaction that ends while the coordinators are asked does not hang, nor does the next', async t => {
  const { kafka, run } = await siteWithCoordinator(t, () => log.finish(2, 'commit').transact(2, 'b'))
  const log = kafka.create('busy').transact(2, 'a')
  const { stderr } = await run()
  t.notMatch(stderr, /a hanging transaction/)
  t.match(stderr, /would fail now: messages were written during the run \(busy-0\)/)
})

t.test('what stops a rehearsal too hides no other obstacle', async t => {
  const { kafka, refuses } = await openSite(t)
  override(t, kafkaWaits, { outageMs: 1 })
  kafka.create('secret').write('a')
  kafka.topics.get('secret')!.isHidden = true
  kafka.create('lost').hasLeader = false
  kafka.create('__jobs')
  kafka.create('stuck').transact(2, 'a')
  const causes = ['see the topic secret', 'partition 0 of lost', 'reserves the topic name', 'stuck-0.*find-hanging']
  const all = new RegExp(causes.map(cause => `(?=[^]*${cause})`).join(''))
  await refuses(all)
  await refuses(all, '--final')
})

t.test('a broker that is down is named, but stops nothing while enough replicas are in sync', async t => {
  const { kafka, run } = await openSite(t)
  kafka.create('orders').write('a').replicaNodes = [0, 2]
  for (const flags of [[], ['--final']]) t.match((await run(...flags)).stderr, /broker 2 is down/)
})
