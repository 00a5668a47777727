/** A cluster on a real S3 server that fails in many ways. `npm run trial archive` has the long outages. */
import t from 'tap'
import { needsSeaweed } from '../../backup/seaweed.ts'
import { eventually, until } from '../../support/until.ts'
import { createTiered, fill, numbers, readNumbers, segmentsIn, untilCold } from './kit.ts'
import { outages, startS3Cluster, untilAlert } from './s3-cluster.ts'

t.test('three brokers and a bucket', needsSeaweed, async t => {
  const flags = ['--monitor-interval', '500ms', '--alerts-for', '0s']
  const { seaweed, proxy, cluster, dataDirs, client } = await startS3Cluster(t, flags)
  const id = await createTiered(client, 'history', 3)
  let count = 0
  /** Fills a few segments, and returns an offset in the first of them. */
  const send = async (): Promise<number> => (await fill(client, 'history', 300, (count += 300) - 300))[0]!

  proxy.fault = () => 'slow'
  await untilCold(dataDirs, id, await send())
  t.same(await readNumbers(client, 'history', count), numbers(count), 'a slow store serves the history')

  for (const name of ['denies access', 'drops writes', 'is down', 'changes bytes'] as const) {
    proxy.fault = outages[name].fault
    const offset = await send()
    await untilAlert(client, outages[name].rule)
    t.ok(dataDirs.every(dataDir => segmentsIn(dataDir, id)[0]!.base <= offset), `files stay while the store ${name}`)
    proxy.fault = () => undefined
    await untilCold(dataDirs, id, offset)
    await untilAlert(client)
  }

  let hung: { readonly destroyed: boolean } | undefined
  proxy.fault = request => {
    if (hung !== undefined || request.method !== 'PUT') return undefined
    hung = request.resume().socket
    return 'silence'
  }
  const offset = await send()
  await until(() => hung !== undefined)
  const otherId = await createTiered(client, 'other', 3)
  await untilCold(dataDirs, otherId, (await fill(client, 'other', 300))[0]!)
  await untilCold(dataDirs, id, offset)
  await until(() => hung!.destroyed)
  t.pass('an upload that hangs is ended and repeated')

  const output = (): string => cluster.nodes.map(({ process }) => process!.output).join('')
  const log = await eventually(t, output, /"topic":"history".*403 InvalidAccessKeyId/, 'the log names the cause')
  for (const name of ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY']) t.notOk(log.includes(seaweed.env[name]!), name)

  hung = undefined
  await send()
  await until(() => hung !== undefined)
  t.equal((await cluster.stop((await cluster.leaderOf('history', 0))!)).exit.code, 0, 'a hung upload allows a stop')
  t.same(await readNumbers(client, 'history', count), numbers(count), 'the next leader serves everything')
})
