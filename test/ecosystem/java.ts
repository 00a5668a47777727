/** Runs Kafka Streams, Connect and MirrorMaker from Maven, with the files in examples/kafka that the guide shows. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { projectRoot } from '../../bench/harness.ts'
import { kafkaVersion, mavenClasspath } from '../../bench/peers/kafka.ts'
import { javaSettings } from '../clients/login-settings.ts'
import { Program } from './program.ts'
import type { Rig } from './rig.ts'
import type { Right } from './security.ts'

export type Properties = Readonly<Record<string, string | number>>

export const examples = join(projectRoot, 'examples', 'kafka')
/** The load is light and the processes are short-lived, so the optimizing compiler would only cost CPU. */
export const frugalFlags = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-Xshare:auto']

const dependency = (group: string, artifact: string, version: string): string =>
  `<dependency><groupId>${group}</groupId><artifactId>${artifact}</artifactId>` +
  `<version>${version}</version></dependency>`

const pom = `<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>ringmq</groupId><artifactId>ecosystem-classpath</artifactId><version>1</version><packaging>pom</packaging>
  <dependencies>
    ${dependency('org.apache.kafka', 'kafka-streams', kafkaVersion)}
    ${dependency('org.apache.kafka', 'connect-runtime', kafkaVersion)}
    ${dependency('org.apache.kafka', 'connect-file', kafkaVersion)}
    ${dependency('org.apache.kafka', 'connect-mirror', kafkaVersion)}
    ${dependency('org.slf4j', 'slf4j-simple', '1.7.36')}
  </dependencies>
</project>
`

export const ecosystemClasspath = async (): Promise<string> => await mavenClasspath('ecosystem', pom)

export interface JavaProgram {
  /** The name of its log and its properties file in the rig's folder. */
  readonly name: string
  /** The main class, which takes a properties file as its argument. */
  readonly main: string
  /** A properties file in {@link examples}. */
  readonly example: string
  /** Properties that add to the example's or replace them. They must replace every address. */
  readonly overrides: Properties
}

/** Starts a Java program. Classes in the rig's folder are on its class path. */
export async function startJava (rig: Rig, { name, main, example, overrides }: JavaProgram): Promise<Program> {
  const file = join(rig.folder, `${name}.properties`)
  const lines = Object.entries(overrides).map(([key, value]) => `${key}=${value}\n`)
  writeFileSync(file, [readFileSync(join(examples, example), 'utf8'), ...lines].join(''))
  return new Program(rig, name, [
    'java',
    '-Xmx256m',
    ...frugalFlags,
    // RocksDB unpacks its native library there at each start, and a killed process leaves it behind.
    `-Djava.io.tmpdir=${rig.folder}`,
    '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn',
    '-Dorg.slf4j.simpleLogger.showDateTime=true',
    '-cp',
    `${rig.folder}:${await ecosystemClasspath()}`,
    main,
    file
  ])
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
