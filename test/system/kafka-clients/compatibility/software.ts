/** What the tested clients are called elsewhere, and which versions the tests install. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { projectRoot } from '../../../support/folders.ts'
import { kafkaVersion } from '../../../support/programs/kafka.ts'
import { runProgram } from '../../../support/process-stats.ts'
import { olderJavaVersion } from '../java.ts'

export interface Software {
  readonly title: string
  readonly language: string
  version(): string | Promise<string>
}

const npm = (name: string): Software => ({
  title: name,
  language: 'Node.js',
  version: () =>
    (JSON.parse(readFileSync(join(projectRoot, 'node_modules', name, 'package.json'), 'utf8')) as { version: string })
      .version
})
const listed = (title: string, language: string, list: string, name: string): Software => ({
  title,
  language,
  version: () =>
    new RegExp(`${name}(?:==| v)(\\S+)`).exec(readFileSync(join(import.meta.dirname, '..', list), 'utf8'))![1]!
})
const python = (name: string): Software => listed(name, 'Python', 'python/requirements.txt', `(?:^|\\n)${name}`)
const go = (title: string, module: string): Software => listed(title, 'Go', 'go/go.mod', module)

/** By the names that the tests have for them, in the order of the tables. */
export const software: Readonly<Record<string, Software>> = {
  java: { title: 'kafka-clients', language: 'Java', version: () => kafkaVersion },
  'java 3': { title: 'kafka-clients', language: 'Java', version: () => olderJavaVersion },
  kcat: {
    title: 'kcat',
    language: 'C',
    version: async () =>
      (await runProgram('kcat', ['-V'], { withinMs: 60_000 })).stdout.replace(
        /^[^]*Version (\S+) .*(librdkafka \S+)[^]*$/,
        '$1 ($2)'
      )
  },
  'confluent-kafka': python('confluent-kafka'),
  'franz-go': go('franz-go', 'github.com/twmb/franz-go'),
  sarama: go('sarama', 'github.com/IBM/sarama'),
  kafkajs: npm('kafkajs'),
  platformatic: npm('@platformatic/kafka'),
  'kafka-python': python('kafka-python'),
  aiokafka: python('aiokafka'),
  jackd: npm('jackd'),
  greenstalk: python('greenstalk'),
  'go-beanstalk': go('go-beanstalk', 'github.com/beanstalkd/go-beanstalk')
}
