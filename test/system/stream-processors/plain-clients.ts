/**
 * segmentio/kafka-go and kafka-python 2.0.2 copy a topic in a consumer group. Neither recognizes control batches, so
 * they would give the program any batch that the broker made up.
 */
import { join } from 'node:path'
import { buildGoPrograms, goProgram } from '../kafka-clients/go.ts'
import { pythonEnvironment } from '../kafka-clients/python/environments.ts'
import { Copies } from './copies.ts'
import { changeIdleLeaders } from './idle-changes.ts'
import { hasNoLag } from './offsets.ts'
import { Program } from './program.ts'
import type { Rig } from './rig.ts'

export async function kafkaGo (rig: Rig): Promise<string> {
  await buildGoPrograms()
  return await copy(rig, [goProgram('segmentio')], 'is seeking to offset')
}

export async function kafkaPython2 (rig: Rig): Promise<string> {
  const source = join(import.meta.dirname, 'python')
  const python = await pythonEnvironment('kafka-python-2')
  return await copy(rig, [python, join(source, 'with_kafka_python_2.py')], 'waiting for messages')
}

async function copy (rig: Rig, command: readonly string[], readyText: string): Promise<string> {
  const copies = await Copies.open(rig, 'at-least-once')
  const program = new Program(rig, 'copier', [...command, rig.brokers])
  const changes = await changeIdleLeaders(rig, {
    topic: 'numbers',
    async work () {
      await copies.send()
      await hasNoLag(rig, 'copier', ['numbers'])
      await copies.areComplete()
    },
    async restart () {
      await program.restart('SIGTERM')
      await program.prints(readyText)
    }
  })
  return `${copies.summary} and lag 0, through ${changes}`
}
