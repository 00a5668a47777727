/** The consumers of the trial, which write their events to the group's history. */
import { spawn } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { lightJavaFlags } from '../../../support/programs/jvm.ts'
import { kafkaClasspath } from '../../../support/programs/kafka.ts'
import { adopt } from '../../../support/process-stats.ts'
import { type AssignedTopic, type ConsumedMessage, RingMQ } from '../../../../src/index.ts'
import type { HistoryFile, HistoryOwner } from '../groups/history-file.ts'
import type { Protocol } from '../groups/host.ts'
import { javaClasses } from '../java.ts'

export const [group, topic] = ['deployed', 'numbers']

export interface Stage extends HistoryOwner {
  readonly brokers: string
  readonly file: HistoryFile
  readonly protocol: Protocol
}

/** Starts a consumer, and returns a function that begins to close it. */
export type Open = (name: string) => () => void

/** @param slowMs  makes one handler at a time take this long, in changing partitions. It ignores its signal. */
export const sdkMember = (stage: Stage, way: 'run' | 'forEach', slowMs = 0): Open => name => {
  const { brokers, file, protocol: groupProtocol, fail } = stage
  const client = new RingMQ({ brokers })
  stage.atEnd(async () => await client.close({ timeout: 1000 }))
  const report = (event: string) => (topics: readonly AssignedTopic[]): void => {
    for (const partition of topics[0]?.partitions ?? []) file.append(name, `${event} ${partition}`)
  }
  const listeners = { onAssigned: report('assigned'), onRevoked: report('revoked'), onError: fail }
  const consumer = client.consumer({ group, topics: [topic], groupProtocol, ...listeners })
  const read = ({ partition, value }: ConsumedMessage): void => file.append(name, `read ${partition} ${value}`)
  const slow = { isRunning: false, partition: -1 }
  const handle = async (message: ConsumedMessage): Promise<void> => {
    const { partition } = message
    read(message)
    if (slowMs === 0 || slow.isRunning || slow.partition === partition) return
    Object.assign(slow, { isRunning: true, partition })
    await sleep(slowMs)
    file.append(name, `done ${partition}`)
    slow.isRunning = false
  }
  const running = way === 'run'
    ? consumer.run(messages => messages.forEach(read))
    : consumer.forEach(handle, { concurrency: 2 })
  running.then(() => file.append(name, 'closed')).catch(fail)
  return () => client.close().catch(fail)
}

/** Starts one JVM for all of Java's consumers. */
export async function javaMember ({ brokers, file, folder, protocol, fail, atEnd }: Stage): Promise<Open> {
  const settings = join(folder, 'consumer.properties')
  writeFileSync(settings, `bootstrap.servers=${brokers}\ngroup.id=${group}\ntopic=${topic}\n`)
  const words = [...lightJavaFlags, '-cp', `${await javaClasses()}:${await kafkaClasspath()}`, 'Host', settings]
  const host = adopt(spawn('java', words, { stdio: ['pipe', file.descriptor, 'inherit'] }))
  host.on('exit', code => fail(new Error(`Java has ended with ${code}`)))
  atEnd(async () => host.kill())
  return name => {
    host.stdin!.write(`open ${name} ${protocol}\n`)
    return () => host.stdin!.write(`close ${name}\n`)
  }
}
