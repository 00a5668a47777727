/** Every --schema and --message-type has an effect, or the command says why it has none. */
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { openBroker } from '../../broker/kit.ts'
import { runHere } from '../../cli/in-process.ts'
import { record } from './codecs/kit.ts'
import { framed, serveRegistry } from './registry-kit.ts'

const proto = (text: string): string => `syntax = "proto3"; package shop; ${text}`
const [refund, order] = [record('shop.Refund', { id: 'int' }), record('shop.Order', { id: 'int' })]
const union = JSON.stringify([refund, order])
const dir = t.testdir({
  'all.avsc': union,
  'order.avsc': JSON.stringify(order),
  'cart.avsc': JSON.stringify(record('Cart', { order: 'shop.Order' })),
  'event.proto': proto('import "google/protobuf/any.proto"; message Event { google.protobuf.Any payload = 1; }'),
  'login.proto': proto('import "event.proto"; import "a/id.proto"; message Login { Id id = 1; Event cause = 2; }'),
  'old.proto': proto('message Id { string text = 1; } message Pair {}'),
  'broken.proto': proto('message Broken { Absent a = 1; }'),
  a: { 'id.proto': proto('message Id { int32 id = 1; }') },
  b: { 'id.proto': proto('message Tag { int32 id = 2; } // Größe') }
})
const schemas = [
  { schema: union },
  { schema: JSON.stringify(order) },
  { schema: JSON.stringify(record('Cart', { order })) },
  { schema: '{}', schemaType: 'JSON' },
  { schema: proto('message Id { string text = 1; }'), schemaType: 'PROTOBUF' }
]
const { url } = await serveRegistry(
  t,
  Object.fromEntries(['union', 'order', 'cart', 'json', 'id'].flatMap((name, at) => [
    [`subjects/${name}/versions/latest`, { id: at + 1 }],
    [`schemas/ids/${at + 1}`, schemas[at]]
  ]))
)
const broker = await openBroker(t, { threads: 1 })
const cli = async (...args: string[]) => await runHere(t, [...args, '--broker', broker.address])
const files = (...names: string[]): string[] => names.flatMap(name => ['--schema', join(dir, name)])
const subject = (name: string): string[] => ['--subject', name, '--schema-registry-url', url]
const last = async (...flags: string[]) => await cli('consume', 'all', '--from', '-1', ...flags)
const [seven, asOrder] = ['{"id":7}', ['--message-type', 'Order']]

/** Sends JSON and reads it back, both without a note. Returns the stored bytes. */
async function roundTrip (t: Test, json: string, ...flags: string[]): Promise<string> {
  t.has(await cli('produce', 'all', json, ...flags), { code: 0, stderr: '' })
  t.has(await last(...flags), { stdout: `${json}\n`, stderr: '' })
  return (await last()).stdout.slice(0, -1)
}

await t.test('an Any finds its payload in every file, also in files of the same name', async t => {
  const flags = files('event.proto', 'login.proto', 'a/id.proto', 'b/id.proto', 'event.proto')
  await roundTrip(t, '{"payload":{"@type":"x/shop.Login","id":{"id":7},"cause":{}}}', ...flags)
  await roundTrip(t, '{"payload":{"@type":"x/shop.Tag","id":7}}', ...flags)
})

await t.test('--message-type chooses a record or a message of any file', async t => {
  t.equal(await roundTrip(t, seven, ...files('all.avsc'), ...asOrder), '\x0e')
  await roundTrip(t, `{"order":${seven}}`, ...files('order.avsc', 'cart.avsc'), '--message-type', 'Cart')
  await roundTrip(t, `{"id":${seven}}`, ...files('a/id.proto', 'event.proto', 'login.proto'), '--message-type', 'Login')
  t.match(await last(...files('all.avsc'), '--message-type', 'Sale'), { code: 2, stderr: 'shop.Refund, shop.Order' })
})

await t.test("with a subject, the chosen record is written as the subject's consumers read it", async t => {
  for (const [name, bytes] of [['union', framed(1, [2, 14])], ['order', framed(2, [14])]] as const) {
    await cli('produce', 'all', seven, ...subject(name), ...asOrder)
    t.equal((await last()).stdout, `${bytes}\n`)
    t.match((await last(...files('all.avsc'), ...asOrder)).stdout, seven)
  }
  t.match(await cli('produce', 'all', seven, ...subject('cart'), ...asOrder), { code: 2, stderr: 'only a part' })
  t.match(await cli('produce', 'all', seven, ...subject('json'), ...asOrder), { code: 2, stderr: 'no message types' })
})

await t.test('a file or flag without an effect is refused', async t => {
  for (
    const [flags, stderr] of [
      [files('order.avsc', 'cart.avsc'), 'cart.avsc has no effect, because no other file needs'],
      [files('a/id.proto', 'b/id.proto'), 'neither imports it'],
      [files('a/id.proto', 'old.proto'), 'shop.Id is already defined'],
      [files('a/id.proto', 'broken.proto'), 'the type Absent'],
      [files('a/id.proto', 'order.avsc'), 'another format'],
      [['--key', 'k', '--key-subject', '', ...asOrder], '--message-type needs']
    ] as const
  ) t.match(await cli('produce', 'all', seven, ...flags), { code: 2, stderr })
  t.match(
    (await cli('produce', 'all', '--key', 'k', '--tombstone', ...files('all.avsc'))).stderr,
    'leave out --schema'
  )
  await cli('produce', 'all', '{}', ...subject('id'))
  t.match((await last(...files('old.proto'), '--message-type', 'Pair')).stderr, 'their prefix stands for shop.Id')
})
