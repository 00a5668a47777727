/** Drives the Java program that uses and inspects both clusters. */
import { closeSync, globSync, openSync, readFileSync } from 'node:fs'
import { devNull } from 'node:os'
import { join } from 'node:path'
import { compileJava } from '../../support/programs/jvm.ts'
import { type Properties, startJava } from '../../system/stream-processors/java.ts'
import { classpathOf } from '../../system/stream-processors/libraries.ts'
import type { Program } from '../../system/stream-processors/program.ts'
import type { Rig } from '../../system/stream-processors/rig.ts'

/** Short keys and values are text, and long ones are hashed. */
export interface Message {
  readonly offset: number
  readonly key: string | null
  readonly value: string | null
  readonly headers: ReadonlyArray<string | null>
  readonly time: number
  readonly timeType: string
}

export interface Topic {
  readonly id: string
  readonly settings: Readonly<Record<string, { value: string, isDefault: boolean }>>
  /** With all committed messages. */
  readonly partitions: ReadonlyArray<{ start: number, end: number, replicas: number, messages: readonly Message[] }>
}

export interface Survey {
  readonly topics: Readonly<Record<string, Topic>>
  /** The offsets of consumer groups and share groups, by `GROUP TOPIC-PARTITION`. */
  readonly positions: Readonly<Record<string, { offset: number, metadata: string, lag: number }>>
  readonly acls: readonly string[]
  readonly quotas: Readonly<Record<string, Readonly<Record<string, number>>>>
}

export async function compileWitness (): Promise<string> {
  const sources = globSync(join(import.meta.dirname, 'java', '*.java')).sort()
  return await compileJava('Witness', sources, await classpathOf('ecosystem'))
}

export class Witness {
  readonly #program: Program
  readonly #folder: string
  #commands = 0

  private constructor (program: Program, folder: string) {
    this.#program = program
    this.#folder = folder
  }

  static async start (rig: Rig): Promise<Witness> {
    const history = openSync(devNull, 'w')
    rig.atEnd(async () => closeSync(history))
    const program = { name: 'witness', main: 'Witness', classes: await compileWitness(), overrides: {}, history }
    return new Witness(await startJava(rig, program), rig.folder)
  }

  /** Runs a command of Witness.java to its end. */
  async run (verb: 'start' | 'progress' | 'stop' | 'share' | 'survey', client: Properties = {}): Promise<unknown> {
    const resultFile = join(this.#folder, `${verb}-${++this.#commands}.json`)
    this.#program.tell(JSON.stringify({ verb, client, resultFile }))
    await this.#program.prints(`wrote ${resultFile}`)
    return JSON.parse(readFileSync(resultFile, 'utf8'))
  }

  async survey (client: Properties): Promise<Survey> {
    return await this.run('survey', client) as Survey
  }
}
