/** Runs the Java programs, with the files in examples/kafka that the guide shows. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { projectRoot } from '../../support/folders.ts'
import { lightJavaFlags } from '../../support/programs/jvm.ts'
import { javaSettings } from '../kafka-clients/login-settings.ts'
import { classpathOf, type Libraries } from './libraries.ts'
import { Program } from './program.ts'
import type { Rig } from './rig.ts'
import type { Right } from './security.ts'

export type Properties = Readonly<Record<string, string | number>>

export const examples = join(projectRoot, 'examples', 'kafka')

export interface JavaProgram {
  /** The name of its log and its properties file in the rig's folder. */
  readonly name: string
  /** The main class, which takes a properties file as its argument. */
  readonly main: string
  /** The folder of the main class, unless that is in a library. */
  readonly classes?: string
  /** A properties file in {@link examples}. */
  readonly example?: string
  /** Properties that add to the example's or replace them. They must replace every address. */
  readonly overrides: Properties
  /** Kafka's own by default. */
  readonly libraries?: Libraries
  /** Flags of the JVM, which add to the usual ones or replace them. */
  readonly flags?: readonly string[]
  readonly env?: Readonly<Record<string, string>>
  /** See the constructor of {@link Program}. */
  readonly history?: number
}

export async function startJava (rig: Rig, program: JavaProgram): Promise<Program> {
  const { name, main, classes, example, overrides, libraries = 'ecosystem', flags = [], env, history } = program
  const file = join(rig.folder, `${name}.properties`)
  const lines = Object.entries(overrides).map(([key, value]) => `${key}=${value}\n`)
  writeFileSync(file, [example === undefined ? '' : readFileSync(join(examples, example), 'utf8'), ...lines].join(''))
  return new Program(
    rig,
    name,
    [
      'java',
      '-Xmx256m',
      ...lightJavaFlags,
      // RocksDB unpacks its native library there at each start, and a killed process leaves it behind.
      `-Djava.io.tmpdir=${rig.folder}`,
      '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn',
      '-Dorg.slf4j.simpleLogger.showDateTime=true',
      ...flags,
      '-cp',
      [classes ?? [], await classpathOf(libraries)].flat().join(':'),
      main,
      file
    ],
    env,
    history
  )
}

/**
 * Creates a user with these rights, and returns the properties of its login once for each prefix. A rig without
 * security needs none.
 */
export async function javaLogin (
  rig: Rig,
  name: string,
  rights: readonly Right[],
  prefixes = ['']
): Promise<Properties> {
  if (rig.security === undefined) return {}
  const { login } = await rig.security.addUser(rig, name, 'SCRAM-SHA-512', rights)
  const settings = Object.entries(javaSettings(login))
  return Object.fromEntries(prefixes.flatMap(prefix => settings.map(([key, value]) => [prefix + key, value])))
}

/** The properties of a Connect worker that make it start fast, commit often and be replaced soon after a kill. */
export const quickWorker: Properties = {
  'plugin.discovery': 'service_load',
  'session.timeout.ms': 6000,
  'heartbeat.interval.ms': 1000,
  'scheduled.rebalance.max.delay.ms': 0,
  'offset.flush.interval.ms': 500,
  'offset.storage.partitions': 2,
  'status.storage.partitions': 1
}
