/** A Java producer and consumer under a steady load. Paced.java says what they check. */
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { compileJava, lightJavaFlags } from '../../support/programs/jvm.ts'
import { kafkaClasspath } from '../../support/programs/kafka.ts'
import { adopt } from '../../support/process-stats.ts'

/** Both methods throw once the clients have found a fault. */
export interface PacedClients extends Disposable {
  /** Returns how many messages have arrived, and their greatest lateness since the last call. */
  look(): Promise<{ readonly arrived: number, readonly lateMs: number }>
  /** Stops sending, and waits until all messages have arrived. */
  finish(): Promise<{ readonly sent: number, readonly retried: number }>
}

export async function startPacedClients (
  brokers: readonly string[],
  { topic, partitions, perSecond }: { readonly topic: string, readonly partitions: number, readonly perSecond: number }
): Promise<PacedClients> {
  const libraries = await kafkaClasspath()
  const classes = await compileJava('swings', [join(import.meta.dirname, 'Paced.java')], libraries)
  const flags = ['-Xmx256m', ...lightJavaFlags, '-cp', `${classes}:${libraries}`]
  const child = adopt(spawn('java', [...flags, 'Paced', brokers.join(), topic, String(partitions), String(perSecond)]))
  const lines = createInterface(child.stdout!)[Symbol.asyncIterator]()
  let errors = ''
  child.stderr!.setEncoding('utf8').on('data', (text: string) => (errors = (errors + text).slice(-3000)))
  child.stdin!.on('error', () => {})
  const numbers = async (): Promise<[number, number]> => {
    const line = await lines.next()
    if (line.done === true) throw new Error(`the clients have failed: ${errors}`)
    return line.value.split(' ').map(Number) as [number, number]
  }
  return {
    async look () {
      child.stdin!.write('\n')
      const [arrived, lateMs] = await numbers()
      return { arrived, lateMs }
    },
    async finish () {
      child.stdin!.end()
      const [sent, retried] = await numbers()
      return { sent, retried }
    },
    [Symbol.dispose]: () => child.kill('SIGKILL')
  }
}
