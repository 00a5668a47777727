/** Compares the Avro codec with avsc on random schemas and values. */
import avsc from 'avsc'
import assert from 'node:assert/strict'
import { digitsOf, parseExactly } from '../../../../src/base/text/exact-json.ts'
import { avroCodec } from '../../../../src/console/schemas/avro/avro-codec.ts'
import { Chance } from './chance.ts'
import { decode } from './kit.ts'

interface Sample {
  /** The value as avsc takes it. */
  readonly native: unknown
  /** Whether the codec has printed this value. */
  is(printed: any): boolean
}

interface Shape {
  readonly name: string
  readonly schema: unknown
  sample(depth: number): Sample
}

const exactly = (native: unknown, shown = native): Sample => ({ native, is: printed => printed === shown })
const inBase64 = (bytes: Buffer): Sample => exactly(bytes, bytes.toString('base64'))
const floating = (native: number, round: (value: number) => number): Sample => ({
  native: round(native),
  is: printed => typeof printed !== 'object' && Object.is(round(Number(printed)), round(native))
})
const objectOf = (entries: ReadonlyMap<string, Sample>): Sample => ({
  native: Object.fromEntries([...entries].map(([key, { native }]) => [key, native])),
  is: printed =>
    Object.keys(printed ?? {}).length === entries.size && [...entries].every(([key, { is }]) => is(printed[key]))
})
const nothing: Shape = { name: 'null', schema: 'null', sample: () => exactly(null) }

class Shapes {
  readonly #chance: Chance
  readonly #named: Shape[] = []
  #names = 0

  constructor (chance: Chance) {
    this.#chance = chance
  }

  any (depth: number, namespace: string): Shape {
    const chance = this.#chance
    if (chance.below(3) > 0) return this.#single(depth, namespace)
    const branches = new Map([['null', nothing]])
    for (let left = 1 + chance.below(4); left > 0; left--) {
      const known = this.#named.length
      const branch = known > 0 && chance.below(4) === 0 ? this.#use(namespace) : this.#single(depth, namespace)
      if (branches.has(branch.name)) this.#named.length = known
      else branches.set(branch.name, branch)
    }
    const list = [...branches.values()]
    if (chance.below(2) === 0) list.push(list.shift()!)
    return {
      name: 'union',
      schema: list.map(({ schema }) => schema),
      sample (depth) {
        const { name, sample } = depth > 6 ? nothing : chance.pick(list)
        const { native, is } = sample(depth + 1)
        return {
          native: name === 'null' ? null : { [name]: native },
          is: printed => is(printed) || is(printed?.[name])
        }
      }
    }
  }

  /** Refers to an earlier or enclosing type. */
  #use (namespace: string): Shape {
    const shape = this.#chance.pick(this.#named)
    const [, home = '', short] = /^(?:(.*)\.)?(.*)$/.exec(shape.name)!
    return { ...shape, schema: home === namespace ? short : `${home}.${short}` }
  }

  #single (depth: number, namespace: string): Shape {
    const chance = this.#chance
    const kind = chance.pick(
      depth > 3 ? ['leaf'] : ['leaf', 'leaf', 'array', 'map', 'record', 'record', 'enum', 'fixed']
    )
    if (kind === 'leaf') return this.#leaf()
    if (kind !== 'array' && kind !== 'map') return this.#define(kind, depth, namespace)
    const items = this.any(depth + 1, namespace)
    return {
      name: kind,
      schema: { type: kind, [kind === 'map' ? 'values' : 'items']: items.schema },
      sample (depth) {
        const samples = chance.some(3, () => items.sample(depth + 1))
        if (kind === 'map') return objectOf(new Map(samples.map(sample => [chance.text(), sample])))
        return { ...objectOf(new Map(Object.entries(samples))), native: samples.map(({ native }) => native) }
      }
    }
  }

  #define (type: string, depth: number, outer: string): Shape {
    const chance = this.#chance
    const [namespace, short] = [chance.pick([outer, 'a', 'a.b']), `T${this.#names++}`]
    const name = namespace === '' ? short : `${namespace}.${short}`
    const head = {
      type,
      ...chance.pick([{ name }, namespace === outer ? { name: short } : { name: short, namespace }])
    }
    const define = (rest: object, sample: Shape['sample']): Shape => {
      this.#named.push({ name, schema: { ...head, ...rest }, sample })
      return this.#named.at(-1)!
    }
    const [symbols, size] = [['A', 'NaN', 'string'], 1 + chance.below(9)]
    if (type === 'enum') return define({ symbols }, () => exactly(chance.pick(symbols)))
    if (type === 'fixed') return define({ size }, () => inBase64(chance.bytes(size)))
    const shapes = new Map<string, Shape>()
    const fields: object[] = []
    const record = define(
      { fields },
      depth => objectOf(new Map([...shapes].map(([key, { sample }]) => [key, sample(depth + 1)])))
    )
    for (const key of new Set(chance.some(5, () => chance.pick(['a', 'b', 'c', 'string', 'int', short])))) {
      shapes.set(key, this.any(depth + 1, namespace))
      fields.push({ name: key, type: shapes.get(key)!.schema })
    }
    return record
  }

  /** avsc ignores logical types, so their text is computed here. */
  #leaf (): Shape {
    const chance = this.#chance
    const leaf = (name: string, sample: () => Sample, logical?: object): Shape => ({
      name,
      schema: logical === undefined ? chance.pick([name, { type: name }]) : { type: name, ...logical },
      sample
    })
    const long = (native = chance.signed(64)): Sample => ({
      native,
      is: printed => (digitsOf(printed) ?? JSON.stringify(printed)) === String(native)
    })
    return chance.pick([
      nothing,
      leaf('boolean', () => exactly(chance.pick([true, false]))),
      leaf('int', () => exactly(Number(chance.signed(32)))),
      leaf('long', () => long()),
      leaf('float', () => floating(chance.double(), Math.fround)),
      leaf('double', () => floating(chance.double(), Number)),
      leaf('string', () => exactly(chance.text())),
      leaf('bytes', () => inBase64(chance.bytes())),
      leaf('long', () => {
        const ms = chance.signed(64)
        const date = new Date(Number(ms))
        return date.getUTCFullYear() >= 1 && date.getUTCFullYear() <= 9999 ? exactly(ms, date.toISOString()) : long(ms)
      }, { logicalType: 'timestamp-millis' }),
      leaf('int', () => {
        const days = Number(chance.signed(20))
        return exactly(days, new Date(days * 86_400_000).toISOString().slice(0, 10))
      }, { logicalType: 'date' }),
      leaf('bytes', () => {
        const bytes = Buffer.from([1 + chance.below(254), ...chance.bytes(chance.below(5))])
        return exactly(bytes, (bytes.readIntBE(0, bytes.length) / 1000).toFixed(3))
      }, { logicalType: 'decimal', precision: 15, scale: 3 })
    ])
  }
}

/** Without this type, avsc refuses longs beyond 2 ^ 53. */
const exactLong = avsc.types.LongType.__with({
  fromBuffer: (bytes: Buffer) => bytes.readBigInt64LE(),
  toBuffer: (value: bigint) => Buffer.from(BigInt64Array.of(value).buffer),
  fromJSON: BigInt,
  toJSON: Number,
  isValid: (value: unknown) => typeof value === 'bigint',
  compare: (a: bigint, b: bigint) => Number(a - b)
})

/** Returns a schema with three values, as avsc encodes them. */
export function randomAvro (seed: number): { text: string, samples: Array<Sample & { bytes: Buffer }> } {
  const { schema, sample } = new Shapes(new Chance(seed)).any(0, '')
  const type = avsc.Type.forSchema(schema as avsc.Schema, {
    wrapUnions: true,
    typeHook: (schema: any) => (schema.type ?? schema) === 'long' ? exactLong : undefined
  })
  const samples = [sample(0), sample(0), sample(0)].map(one => ({ ...one, bytes: type.toBuffer(one.native) }))
  return { text: JSON.stringify(schema), samples }
}

/** Returns the differences. The codec must print each value, and turn what it printed into the bytes of avsc. */
export function compareWithAvsc (seeds: readonly number[]): string[] {
  return seeds.flatMap(seed => {
    const { text, samples } = randomAvro(seed)
    try {
      const codec = avroCodec({ text })
      for (const { bytes, is } of samples) {
        const json = decode(codec, bytes)
        assert.ok(is(parseExactly(json)), `${json} is another value`)
        assert.ok(bytes.equals(codec.encode(json)), `${json} gives other bytes`)
      }
      return []
    } catch (error) {
      return [`seed ${seed}: ${(error as Error).message}; the schema is ${text}`]
    }
  })
}
