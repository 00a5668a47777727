/** Feeds damaged messages and schemas to the entry points that the console and the CLI use. */
import assert from 'node:assert/strict'
import { CodecError } from '../../../../src/console/schemas/codec.ts'
import { compile, decodeFrame, type Format, writeIndexes } from '../../../../src/console/schemas/schema.ts'
import { frameOf, prefixOf } from '../../../../src/console/schemas/wire.ts'
import { firstSeed, testSeeds } from '../../../support/seeds.ts'
import { randomAvro } from './avro-trial.ts'
import { Chance } from './chance.ts'
import { decode, protoText } from './kit.ts'

export const formats = ['avro', 'protobuf', 'json'] as const

const protoValues = {
  order: `{"by_name": {"a": {"parts": [{"sku": "é"}]}}, "id": -1, "packed": [1, 300], "flags": {"true": 0.5}, "known": {
    "at": "2026-01-01", "took": "1.5s", "mask": "aB", "data": {"a": [1, null, {"b": "c"}]}, "total": 7,
    "detail": {"@type": "x/shop.v1.Order", "card": "c"}}}`,
  legacy: '{"id": 1, "item": [{"ratio": 1}, {}], "chosen": {"group": 1}, "expanded": [true], "[tags]": ["a"]}',
  edition: '{"required_text": "a", "delimited": {"implicit": -1}, "inners": {"1": {}}, "expanded": [1]}'
}

function examplesOf (format: Format): Array<{ text: string, value: string | Buffer }> {
  if (format === 'avro') {
    return testSeeds(300).map(randomAvro).map(({ text, samples }) => ({ text, value: samples[0]!.bytes }))
  }
  return Object.entries(protoValues).map(([name, value]) => ({
    text: format === 'json' ? '{}' : protoText(name),
    value
  }))
}

/** Huge, negative and endless lengths, and a count just within the bound. */
const varints = ['feffffff0f', 'ffffffff07', 'ffffffffffffffffff01', 'ffffffffffffffffffffff', '80b518', '01']

function damaged (bytes: Buffer, chance: Chance): Buffer {
  const at = chance.below(bytes.length + 1)
  const [head, tail] = [bytes.subarray(0, at), bytes.subarray(at)]
  const result = Buffer.concat(
    chance.pick([
      () => [head],
      () => [head, Buffer.of(tail[0]! ^ 1 << chance.below(8)), tail.subarray(1)],
      () => [head, chance.bytes(), tail.subarray(chance.below(9))],
      () => [head, Buffer.from(chance.pick(varints), 'hex'), tail.subarray(1)],
      () => [head, ...Array<Buffer>(chance.pick([2, 2, 500])).fill(tail.subarray(0, 1 + chance.below(9))), tail],
      () => [head, bytes.subarray(chance.below(bytes.length + 1))]
    ])()
  )
  return result.equals(bytes) || chance.below(4) === 0 ? damaged(result, chance) : result
}

/**
 * None of the formats has a checksum, so some damage gives another valid message. Its JSON must survive being sent
 * again. @throws Error  on any other outcome than that or a short explanation
 */
export async function damageMessages (format: Format, count: number) {
  const chance = new Chance(firstSeed)
  const examples = await Promise.all(
    examplesOf(format).map(async ({ text, value }) => {
      const schema = await compile(format, { text })
      const { indexes, encode } = schema.message()
      const payload = typeof value === 'string' ? encode(value) : value
      return { schema, bytes: Buffer.concat(indexes ? [writeIndexes(indexes), payload] : [payload]) }
    })
  )
  const report = { refused: 0, stillValid: 0, totalMs: 0, slowestMs: 0 }
  for (let left = count; left > 0; left--) {
    const { schema, bytes } = chance.pick(examples)
    const value = Buffer.concat([prefixOf(1), damaged(bytes, chance)])
    const before = process.threadCpuUsage()
    const frame = frameOf({ key: null, value, headers: [] }, 'value')!
    const { json, warning, error = warning, schema: { name } = {} } = decodeFrame(schema, frame)
    const { user, system } = process.threadCpuUsage(before)
    report.totalMs += (user + system) / 1000
    report.slowestMs = Math.max(report.slowestMs, (user + system) / 1000)
    report[error !== undefined ? 'refused' : 'stillValid']++
    if (error !== undefined) assert.ok(error.length < 1000)
    else {
      const codec = schema.message(name)
      try {
        assert.deepEqual(JSON.parse(decode(codec, codec.encode(json!))), JSON.parse(json!))
      } catch (error) {
        // A decimal beyond its precision is shown, but never written.
        if (!/digits before the point/.test(String(error))) throw new Error(`cannot send ${json}`, { cause: error })
      }
    }
  }
  return report
}

/** Returns how many schemas were refused. @throws Error  if a failure is anything but a CodecError */
export async function damageSchemas (format: Format, count: number): Promise<number> {
  const chance = new Chance(firstSeed)
  const examples = examplesOf(format)
  let refused = 0
  for (let left = count; left > 0; left--) {
    const { text, value } = chance.pick(examples)
    try {
      const codec = (await compile(format, { text: String(damaged(Buffer.from(text), chance)) })).message()
      codec.encode(decode(codec, typeof value === 'string' ? codec.encode(value) : value))
    } catch (error) {
      if (!(error instanceof CodecError)) throw error
      refused++
    }
  }
  return refused
}
