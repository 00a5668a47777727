/** Looks up schemas and their references in a registry, and caches them. It never registers one. */
import * as v from 'valibot'
import { systemClock } from '../base/clock.ts'
import { timeoutSignal } from '../base/host/real-timers.ts'
import type { RegistryAccess } from '../config/registry-settings.ts'
import { checkSchemaLength, CodecError } from './codec.ts'
import { notConfluent, RegistryClient, RegistryError } from './registry-client.ts'
import { asRegistered, compile, type Schema, writeIndexes } from './schema.ts'
import { prefixOf, type SchemaId } from './wire.ts'

export const registryLimits = {
  /** The time for a schema with all its references. */
  lookupMs: 15_000,
  lookupsMax: 64,
  referencesMax: 200,
  /** This bounds the cached schemas, and separately the failures, so that those cannot displace schemas. */
  entriesMax: 1000,
  /** The characters of all cached schemas. */
  lengthMax: 4 * 2 ** 20,
  failureMs: 5000
}

const registered = v.object({
  schema: v.string(),
  schemaType: v.nullish(v.pipe(v.string(), v.toLowerCase(), v.picklist(['avro', 'protobuf', 'json'])), 'AVRO'),
  references: v.nullish(v.array(v.object({ name: v.string(), subject: v.string(), version: v.number() })), [])
})
const withId = v.object({ id: v.pipe(v.number(), v.minValue(0), v.maxValue(2 ** 31 - 1)) })

export interface Lookup {
  readonly startedMs: number
  readonly result: Promise<Schema | Error>
}

export interface SubjectChoice {
  readonly subject: string
  /** The latest version by default. */
  readonly version?: number | undefined
  /** The name of a Protobuf message; the file's first by default. */
  readonly messageType?: string | undefined
}

/** Turns JSON into the bytes of a key or value. @throws CodecError */
export type Encode = (json: string) => Uint8Array

export class Registry {
  readonly #client: RegistryClient
  readonly #limits: typeof registryLimits
  readonly #closed = new AbortController()
  readonly #schemas = new Map<SchemaId, { readonly schema: Schema, readonly length: number }>()
  readonly #failures = new Map<SchemaId, { readonly error: Error, readonly untilMs: number }>()
  readonly #lookups = new Map<SchemaId, Lookup>()
  #length = 0

  constructor (access: RegistryAccess, limits = registryLimits) {
    this.#client = new RegistryClient(access)
    this.#limits = limits
  }

  /** Returns a cached schema, or the reason why a recent lookup has failed. */
  known (id: SchemaId): Schema | Error | undefined {
    const failure = this.#failures.get(id)
    return this.#schemas.get(id)?.schema ??
      (failure !== undefined && systemClock.monotonicMs() < failure.untilMs ? failure.error : undefined)
  }

  /** Starts or joins the lookup of a schema that is not known. It goes on even if no caller waits any longer. */
  lookUp (id: SchemaId): Lookup {
    const startedMs = systemClock.monotonicMs()
    if (!this.#lookups.has(id) && this.#lookups.size < this.#limits.lookupsMax) {
      this.#lookups.set(id, { startedMs, result: this.#cache(id).finally(() => this.#lookups.delete(id)) })
    }
    return this.#lookups.get(id) ?? { startedMs, result: Promise.resolve(new RegistryError('is busy')) }
  }

  /**
   * This bypasses the cache, so that nothing is written with a schema that the registry no longer has under its id.
   * @throws RegistryError or CodecError
   */
  async encoder ({ subject, version, messageType }: SubjectChoice): Promise<Encode> {
    const signal = this.#deadline()
    // Apicurio omits the format from a subject's version, so the schema is read by its id.
    const { id } = parsed(withId, await this.#version(subject, version, signal))
    const codec = (await this.#load(id, signal)).schema.message(messageType)
    const prefix = [prefixOf(id), ...codec.indexes === undefined ? [] : [writeIndexes(codec.indexes)]]
    return json => Buffer.concat([...prefix, codec.encode(json)])
  }

  /** Ends the open requests, which would keep the process alive. */
  close (): void {
    this.#closed.abort()
  }

  #deadline (): AbortSignal {
    return AbortSignal.any([this.#closed.signal, timeoutSignal(this.#limits.lookupMs)])
  }

  async #cache (id: SchemaId): Promise<Schema | Error> {
    const { entriesMax, lengthMax, failureMs } = this.#limits
    this.#failures.delete(id)
    try {
      const loaded = await this.#load(id, this.#deadline())
      this.#length += loaded.length
      for (const [oldest, { length }] of this.#schemas) {
        if (this.#schemas.size < entriesMax && this.#length <= lengthMax) break
        this.#schemas.delete(oldest)
        this.#length -= length
      }
      this.#schemas.set(id, loaded)
      return loaded.schema
    } catch (cause) {
      const error = cause instanceof RegistryError
        ? cause
        : new CodecError(`schema ${id} cannot be used: ${(cause as Error).message}`)
      if (this.#failures.size >= entriesMax) this.#failures.delete(this.#failures.keys().next().value!)
      this.#failures.set(id, { error, untilMs: systemClock.monotonicMs() + failureMs })
      return error
    }
  }

  async #load (id: SchemaId, signal: AbortSignal): Promise<{ schema: Schema, length: number }> {
    const path = `schemas/${typeof id === 'number' ? 'ids' : 'guids'}/${id}`
    const root = parsed(registered, await this.#client.get(path, `schema ${id}`, signal))
    const references = new Map<string, string>()
    const source = { text: root.schema, references }
    const { referencesMax } = this.#limits
    // References are read level by level, so that the nearest one wins if two name different versions of a type.
    for (let level = root.schemaType === 'json' ? [] : root.references; level.length > 0;) {
      const wanted = level.filter(({ name }) => !references.has(name) && references.set(name, ''))
      if (references.size > referencesMax) throw new CodecError(`it has more than ${referencesMax} references`)
      level = (await Promise.all(wanted.map(async ({ name, subject, version }) => {
        const found = parsed(registered, await this.#version(subject, version, signal, '?deleted=true'))
        // Checking first keeps the responses that are still to come from adding up.
        checkSchemaLength(source)
        references.set(name, found.schema)
        return found.references.slice(0, referencesMax + 1)
      }))).flat()
    }
    const length = references.values().reduce((sum, text) => sum + text.length, root.schema.length)
    return { schema: asRegistered(await compile(root.schemaType, source)), length }
  }

  async #version (subject: string, version: number | undefined, signal: AbortSignal, query = ''): Promise<unknown> {
    const what = `${version === undefined ? '' : `version ${version} of `}subject ${JSON.stringify(subject)}`
    // A server or proxy could resolve dots to another path, even between escaped slashes.
    if (/^$|(^|[/\\])\.\.?([/\\;]|$)/.test(subject)) throw new CodecError(`the name of ${what} is not allowed`)
    const path = `subjects/${encodeURIComponent(subject.toWellFormed())}/versions/${version ?? 'latest'}${query}`
    return await this.#client.get(path, what, signal)
  }
}

function parsed<Output> (shape: v.GenericSchema<unknown, Output>, response: unknown): Output {
  const { success, output } = v.safeParse(shape, response, { abortEarly: true })
  if (!success) throw notConfluent()
  return output
}

/** Encodes a key as a user types it, which for a string may be without quotes. @throws CodecError */
export function encodeKey (encode: Encode, text: string): Uint8Array {
  try {
    return encode(text)
  } catch (error) {
    if (/^\s*["[{]/.test(text)) throw error
    return encode(JSON.stringify(text))
  }
}
