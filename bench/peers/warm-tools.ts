/**
 * Kafka's tools in one long-lived JVM. A new JVM takes seconds to start and to compile the client, and meanwhile sends
 * other requests than a client that has run for long.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { adopt } from '../../test/support/process-stats.ts'
import { compileJava } from '../../test/support/programs/jvm.ts'
import { kafkaClasspath, kafkaTool } from '../../test/support/programs/kafka.ts'

const endMark = 'the tool has ended'
let jvm: { readonly child: ChildProcess, readonly lines: AsyncIterator<string> } | undefined
let errors = ''
let lastCall: Promise<unknown> = Promise.resolve()

/** As `runKafkaTool`. Calls wait for each other. The JVM ends with this process. */
export async function runWarmTool (
  tool: keyof typeof kafkaTool,
  args: readonly string[],
  { withinMs }: { readonly withinMs: number }
): Promise<{ readonly stdout: string }> {
  return await runWarmClass(kafkaTool[tool], args, withinMs)
}

/** As {@link runWarmTool}, for the `main` of any class. */
export async function runWarmClass (
  name: string,
  args: readonly string[],
  withinMs: number
): Promise<{ readonly stdout: string }> {
  const own = lastCall.then(async () => await call(name, args, withinMs))
  lastCall = own.catch(() => {})
  return await own
}

async function call (name: string, args: readonly string[], withinMs: number): Promise<{ readonly stdout: string }> {
  if (jvm === undefined) {
    const libraries = await kafkaClasspath()
    const sources = ['WarmTools.java', 'TopicLoad.java'].map(file => join(import.meta.dirname, file))
    const classpath = `${await compileJava('warm-tools', sources, libraries)}:${libraries}`
    const child = adopt(spawn('java', ['-Xms512m', '-Xmx2g', '-XX:+UseG1GC', '-cp', classpath, 'WarmTools', endMark]))
    child.stderr!.setEncoding('utf8').on('data', (text: string) => {
      errors = (errors + text).slice(-2000)
    })
    // A call to a JVM that has ended fails below, with the JVM's own error.
    child.stdin!.on('error', () => {})
    jvm = { child, lines: createInterface(child.stdout!)[Symbol.asyncIterator]() }
  }
  const { child, lines } = jvm
  const timer = setTimeout(() => child.kill('SIGKILL'), withinMs)
  child.stdin!.write(`${[name, ...args].join('\t')}\n`)
  let stdout = ''
  let line = await lines.next()
  for (; line.done !== true && line.value !== endMark; line = await lines.next()) stdout += `${line.value}\n`
  clearTimeout(timer)
  if (line.done !== true) return { stdout }
  jvm = undefined
  throw new Error(`${name} failed, or did not end within ${withinMs} ms: ${errors}${stdout.slice(-1000)}`)
}

/** Ends the JVM, which otherwise keeps this process alive. */
export function stopWarmTools (): void {
  jvm?.child.kill('SIGKILL')
  jvm = undefined
}
