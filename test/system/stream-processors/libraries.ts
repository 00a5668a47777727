/** The class paths of the Java programs. Maven fetches each when a trial first asks for it. */
import { basename, join } from 'node:path'
import { projectRoot } from '../../support/folders.ts'
import { compileJava, mavenClasspath } from '../../support/programs/jvm.ts'
import { kafkaVersion } from '../../support/programs/kafka.ts'

export const wordCountSource = join(projectRoot, 'examples', 'kafka', 'WordCount.java')

const debeziumVersion = '3.7.1.Final'
const flinkVersion = '2.2.1'
const sparkVersion = '4.3.0'
const logger = 'org.slf4j:slf4j-simple:1.7.36'

const artifacts = {
  ecosystem: [
    ...['kafka-streams', 'connect-runtime', 'connect-file', 'connect-mirror']
      .map(name => `org.apache.kafka:${name}:${kafkaVersion}`),
    logger
  ],
  debezium: [
    `org.apache.kafka:connect-runtime:${kafkaVersion}`,
    `io.debezium:debezium-connector-mariadb:${debeziumVersion}`,
    logger
  ],
  flink: [
    ...['clients', 'streaming-java', 'connector-base'].map(name => `org.apache.flink:flink-${name}:${flinkVersion}`),
    'org.apache.flink:flink-connector-kafka:5.0.0-2.2',
    logger
  ],
  spark: ['sql', 'sql-kafka-0-10', 'streaming', 'streaming-kafka-0-10']
    .map(name => `org.apache.spark:spark-${name}_2.13:${sparkVersion}`)
}

export type Libraries = keyof typeof artifacts

export async function classpathOf (libraries: Libraries): Promise<string> {
  return await mavenClasspath(libraries, artifacts[libraries])
}

/** Returns the folder with the classes of a program that has one source file. */
export async function compileProgram (source: string, libraries: Libraries): Promise<string> {
  return await compileJava(basename(source, '.java'), [source], await classpathOf(libraries))
}
