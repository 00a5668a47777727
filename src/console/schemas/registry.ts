/** Looks up schemas and their references in a registry, and caches them. It never registers one. */
import { getHeapStatistics } from 'node:v8'
import * as v from 'valibot'
import { systemClock } from '../../base/clock.ts'
import { BoundedMap } from '../../base/collections/bounded.ts'
import { timeoutSignal } from '../../base/host/real-timers.ts'
import type { RegistryAccess } from '../../config/registry-settings.ts'
import { checkSchemaLength, CodecError } from './codec.ts'
import { isTransient, notConfluent, RegistryClient, RegistryError } from './registry-client.ts'
import { asRegistered, compile, type Schema, writeIndexes } from './schema.ts'
import { type IdPlace, prefixOf, type Part, type SchemaId } from './wire.ts'

export const registryLimits = {
  /** The time for a schema with all its references. */
  lookupMs: 15_000,
  lookupsMax: 64,
  referencesMax: 200,
  /** The memory of one schema. The console's smallest heap has 96 MiB. */
  heapBytesMax: 16 * 2 ** 20,
  /** The memory of all cached schemas. A search among more than fit may have to ask the registry for each message. */
  cacheBytesMax: Math.min(getHeapStatistics().heap_size_limit / 7, 128 * 2 ** 20),
  failuresMax: 1000,
  failureMs: 5000,
  /** A registry that has lost its data gives the same ids to other schemas, so those in use are read again. */
  refreshMs: 60_000
}
/** This leaves connections for the lookups that somebody waits for. */
const refreshesMax = 4
/** The memory that even the smallest schema takes in the cache. */
const entryBytes = 1500

const registered = v.object({
  schema: v.string(),
  subject: v.nullish(v.string()),
  schemaType: v.nullish(v.pipe(v.string(), v.toLowerCase(), v.picklist(['avro', 'protobuf', 'json'])), 'AVRO'),
  references: v.nullish(v.array(v.object({ name: v.string(), subject: v.string(), version: v.number() })), [])
})
const withId = v.object({
  id: v.pipe(v.number(), v.minValue(0), v.maxValue(2 ** 31 - 1)),
  guid: v.fallback(v.optional(v.pipe(v.string(), v.uuid())), undefined)
})
const owners = v.array(v.object({ subject: v.string() }))

export interface Wanted {
  readonly id: SchemaId
  /** Each context of a registry counts its own ids, and the registry finds the context by the subject. */
  readonly subject: string
  readonly isDoubtful?: boolean
}

const keyOf = ({ id, subject, isDoubtful = false }: Wanted): string => `${id} ${isDoubtful} ${subject}`

export interface Lookup {
  readonly startedMs: number
  readonly result: Promise<Schema | Error>
}

export interface SubjectChoice {
  readonly subject: string
  /** The latest version by default. */
  readonly version?: number | undefined
  /** A Protobuf message (by default the first), or a branch of an Avro union. */
  readonly messageType?: string | undefined
}

/** Turns JSON into the bytes of a key or value. @throws CodecError */
export type Encode = (json: string) => Uint8Array

export interface Encoder extends Encode, Pick<Schema, 'format' | 'heapBytes'> {
  /** The value of the header that names the schema, if the bytes do not. */
  readonly header: Uint8Array | undefined
}

export class Registry {
  readonly #client: RegistryClient
  readonly #limits: typeof registryLimits
  readonly #closed = new AbortController()
  readonly #schemas = new Map<string, { readonly schema: Schema, askedMs: number }>()
  readonly #failures: BoundedMap<string, { readonly error: Error, readonly untilMs: number }>
  readonly #lookups = new Map<string, Lookup>()
  #heapBytes = 0

  constructor (access: RegistryAccess, limits = registryLimits) {
    this.#client = new RegistryClient(access)
    this.#limits = limits
    this.#failures = new BoundedMap(limits.failuresMax)
  }

  /** Returns a cached schema, or the reason why a recent lookup has failed. */
  known (wanted: Wanted): Schema | Error | undefined {
    const [key, nowMs] = [keyOf(wanted), systemClock.monotonicMs()]
    const cached = this.#schemas.get(key)
    if (cached === undefined) {
      const failure = this.#failures.get(key)
      return failure !== undefined && nowMs < failure.untilMs ? failure.error : undefined
    }
    if (nowMs >= cached.askedMs + this.#limits.refreshMs && this.#lookups.size < refreshesMax) {
      cached.askedMs = nowMs
      this.lookUp(wanted)
    }
    return cached.schema
  }

  /** Starts or joins the lookup of a schema. It goes on even if no caller waits any longer. */
  lookUp (wanted: Wanted): Lookup {
    const [key, startedMs] = [keyOf(wanted), systemClock.monotonicMs()]
    if (!this.#lookups.has(key) && this.#lookups.size < this.#limits.lookupsMax) {
      this.#lookups.set(key, { startedMs, result: this.#cache(key, wanted).finally(() => this.#lookups.delete(key)) })
    }
    return this.#lookups.get(key) ?? { startedMs, result: Promise.resolve(new RegistryError('is busy')) }
  }

  /**
   * This bypasses the cache, so that nothing is written with a schema that the registry no longer has under its id.
   * @throws RegistryError or CodecError
   */
  async encoder ({ subject, version, messageType }: SubjectChoice, place: IdPlace = 'prefix'): Promise<Encoder> {
    const signal = this.#deadline()
    // Apicurio omits the format from a subject's version, so the schema is read by its id.
    const { id, guid } = parsed(withId, await this.#version(subject, version, signal))
    const schema = await this.#load({ id, subject }, signal)
    const codec = schema.message(messageType)
    const indexes = codec.indexes === undefined ? [] : [writeIndexes(codec.indexes)]
    // Many registries have no GUIDs, and deserializers accept an id in the header too.
    const header = place === 'header' ? Buffer.concat([prefixOf(guid ?? id), ...indexes]) : undefined
    const prefix = header === undefined ? [prefixOf(id), ...indexes] : []
    const encode: Encode = json => Buffer.concat([...prefix, codec.encode(json)])
    return Object.assign(encode, { format: schema.format, heapBytes: schema.heapBytes, header })
  }

  /** Returns `TOPIC-key` or `TOPIC-value` if the login can read such a subject. @throws RegistryError */
  async subjectOf (topic: string, part: Part, waitMs?: number): Promise<string | undefined> {
    const subject = `${topic}-${part}`
    try {
      parsed(withId, await this.#version(subject, undefined, this.#deadline(waitMs)))
      return subject
    } catch (error) {
      if (error instanceof RegistryError && error.problem === 'unreachable') throw error
      return undefined
    }
  }

  /** Ends the open requests, which would keep the process alive. */
  close (): void {
    this.#closed.abort()
  }

  #deadline (waitMs = this.#limits.lookupMs): AbortSignal {
    return AbortSignal.any([this.#closed.signal, timeoutSignal(waitMs)])
  }

  async #cache (key: string, wanted: Wanted): Promise<Schema | Error> {
    const { cacheBytesMax, failureMs } = this.#limits
    this.#failures.delete(key)
    try {
      const schema = await this.#load(wanted, this.#deadline())
      this.#heapBytes += schema.heapBytes - (this.#schemas.get(key)?.schema.heapBytes ?? 0)
      this.#schemas.delete(key)
      for (const [oldest, entry] of this.#schemas) {
        if (this.#heapBytes + (this.#schemas.size + 1) * entryBytes <= cacheBytesMax) break
        this.#schemas.delete(oldest)
        this.#heapBytes -= entry.schema.heapBytes
      }
      this.#schemas.set(key, { schema, askedMs: systemClock.monotonicMs() })
      return schema
    } catch (cause) {
      const error = cause instanceof RegistryError
        ? cause
        : new CodecError(`schema ${wanted.id} cannot be used: ${(cause as Error).message}`)
      this.#failures.set(key, { error, untilMs: systemClock.monotonicMs() + failureMs })
      return error
    }
  }

  async #load (wanted: Wanted, signal: AbortSignal): Promise<Schema> {
    const root = parsed(registered, await this.#byId(wanted, signal))
    if (wanted.isDoubtful) await this.#checkOwner(wanted, signal)
    const references = new Map<string, string>()
    const source = { text: root.schema, references }
    const { referencesMax } = this.#limits
    // References are read level by level, so that the nearest one wins if two name different versions of a type.
    for (let level = root.schemaType === 'json' ? [] : referencesOf(root, wanted.subject); level.length > 0;) {
      const missing = level.filter(({ name }) => !references.has(name) && references.set(name, ''))
      if (references.size > referencesMax) throw new CodecError(`it has more than ${referencesMax} references`)
      level = (await Promise.all(missing.map(async ({ name, subject, version }) => {
        const found = parsed(registered, await this.#version(subject, version, signal, '?deleted=true'))
        // Checking first keeps the responses that are still to come from adding up.
        checkSchemaLength(source)
        references.set(name, found.schema)
        return referencesOf(found, subject).slice(0, referencesMax + 1)
      }))).flat()
    }
    const schema = await compile(root.schemaType, source)
    if (schema.heapBytes > this.#limits.heapBytesMax) throw new CodecError('it would take too much memory')
    return asRegistered(schema)
  }

  async #byId ({ id, subject }: Wanted, signal: AbortSignal): Promise<unknown> {
    const get = async (path: string) => await this.#client.get(`schemas/${path}`, `schema ${id}`, signal)
    if (typeof id === 'string') return await get(`guids/${id}`)
    try {
      return await get(`ids/${id}?subject=${escaped(subject)}`)
    } catch (error) {
      if (isTransient(error) || contextOf(subject) !== '') throw error
      // A topic need not have a subject of its own name.
      return await get(`ids/${id}`)
    }
  }

  /**
   * The 64-bit number 25,198,593 is also a valid Avro number with schema 1. It stays bytes if only other topics, or
   * the message's other part, use that schema. Mirrors and dead-letter topics have the original's name within theirs.
   */
  async #checkOwner ({ id, subject: own }: Wanted, signal: AbortSignal): Promise<void> {
    const response = await this.#client.get(`schemas/ids/${id}/versions?subject=${escaped(own)}`, 'versions', signal)
      .catch((error: unknown) => isTransient(error) ? Promise.reject(error) : [])
    const isForeign = ({ subject }: { subject: string }): boolean => {
      const [, topic, part] = /^(.*)(-key|-value)$/s.exec(subject.slice(contextOf(subject).length)) ?? []
      return part !== undefined && !(own.endsWith(part) && own.includes(topic!))
    }
    if (v.is(owners, response) && response.length > 0 && response.every(isForeign)) {
      throw new RegistryError(`has no schema ${id} in subject ${own}`, 'notFound')
    }
  }

  async #version (subject: string, version: number | undefined, signal: AbortSignal, query = ''): Promise<unknown> {
    const what = `${version === undefined ? '' : `version ${version} of `}subject ${JSON.stringify(subject)}`
    // A server or proxy could resolve dots to another path, even between escaped slashes.
    if (/^$|(^|[/\\])\.\.?([/\\;]|$)/.test(subject)) throw new CodecError(`the name of ${what} is not allowed`)
    const path = `subjects/${escaped(subject)}/versions/${version ?? 'latest'}${query}`
    return await this.#client.get(path, what, signal)
  }
}

const escaped = (subject: string): string => encodeURIComponent(subject.toWellFormed())

/** Returns the start of a subject such as `:.team:orders-value`, which is empty in the default context. */
const contextOf = (subject: string): string => /^:\.[^:]*:/.exec(subject)?.[0] ?? ''

/** A reference that names no context is in that of its schema. */
function referencesOf ({ references, subject }: v.InferOutput<typeof registered>, requested: string) {
  const context = contextOf(subject ?? '') || contextOf(requested)
  return references.map(one => contextOf(one.subject) === '' ? { ...one, subject: context + one.subject } : one)
}

function parsed<Output> (shape: v.GenericSchema<unknown, Output>, response: unknown): Output {
  const { success, output } = v.safeParse(shape, response, { abortEarly: true })
  if (!success) throw notConfluent()
  return output
}
