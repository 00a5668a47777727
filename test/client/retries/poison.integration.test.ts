/** A message that ends every process that works on it is given up, and the others are worked on. */
import t from 'tap'
import { openBroker } from '../../broker/kit.ts'
import { connect, deadLettersOf, order } from './kit.ts'
import { MemberProcess } from './member-process.ts'

t.test('poison', async t => {
  const broker = await openBroker(t)
  const client = connect(t, broker)
  await order(client, ['1', 'poison', '5'])
  const lines: string[] = []
  let starts = 0
  const { promise: all, resolve } = Promise.withResolvers<void>()
  while (!lines.includes('done 5') && starts < 10) {
    starts++
    const member = new MemberProcess(broker.address, 'billing-1', line => {
      lines.push(line)
      if (line === 'done 5') resolve()
    })
    await Promise.race([member.ended, all])
    await member.kill()
  }
  t.equal(starts, 5, 'three starts without progress, one that finds the message, and one that gives it up')
  t.equal(lines.filter(line => line === 'begin poison').length, 4)
  t.match(await deadLettersOf(client), [{ value: Buffer.from('poison'), attempts: 1, error: /^the consumer ended/ }])
})
