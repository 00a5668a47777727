import { join } from 'node:path'
import t from 'tap'
import { unexportedTypes } from '../../../scripts/reference/pages.ts'
import { RingMQError, type RingMQErrorCode } from '../../../src/client/index.ts'

process.chdir(join(import.meta.dirname, '../../..'))

t.test('programs can import every type that a public signature mentions', async t => {
  t.same(unexportedTypes(), [])
})

t.test('the code of an error is a union that can still be compared with any string', async t => {
  const known: Extract<RingMQErrorCode, 'TIMEOUT' | 'NOT_CONTROLLER'>[] = ['TIMEOUT', 'NOT_CONTROLLER']
  const other: string = 'ER_OF_A_DATABASE'
  const { code } = new RingMQError(other, 'failed')
  t.ok(code === 'ER_OF_A_DATABASE' && !known.some(each => each === code))
})
