/** A process ends although one of its threads hangs in a system call, as on a dead volume. */
import { execFileSync, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { ffiProblem } from '../../../src/runtime/linux/ffi.ts'

const asProcess1 = [[], ['--user', '--map-root-user']].map(flags => [...flags, '--pid', '--fork', '--kill-child'])
  .find(flags => spawnSync('unshare', [...flags, 'true']).status === 0)

/** Makes the call while a thread of libuv's pool opens a pipe that has no writer. */
function runHanging (t: Test, call: string, wrapper: readonly string[] = []) {
  const pipe = join(t.testdir(), 'pipe')
  execFileSync('mkfifo', [pipe])
  const program = `
    import { open, stat } from 'node:fs/promises'
    import { exitDespiteLookups, exitProcess, killProcess }
      from '${import.meta.resolve('../../../src/cli/broker/end-process.ts')}'
    process.on('exit', () => console.log('flushed'))
    open(process.argv[1])
    await stat('.')
    ${call}`
  const [command, ...args] = [...wrapper, process.execPath, '--input-type=module', '--eval', program, pipe]
  return spawnSync(command!, args, { encoding: 'utf8', timeout: 60_000, killSignal: 'SIGKILL' })
}

t.test('process 1 ends as if it were killed', { skip: !asProcess1 && 'namespaces are not permitted here' }, async t => {
  t.equal(runHanging(t, 'killProcess()', ['unshare', ...asProcess1!]).status, 137)
})

t.test('an exit keeps its code, and runs its listeners first', { skip: ffiProblem() ?? false }, async t => {
  const { status, stdout } = runHanging(t, 'exitProcess(3)')
  t.equal(status, 3)
  t.equal(stdout, 'flushed\n')
})

t.test('a lookup that does not return does not hold up the exit', { skip: ffiProblem() ?? false }, async t => {
  // The lookup waits for a thread of the pool.
  const call = `
    open(process.argv[1])
    process.getBuiltinModule('node:dns').lookup('localhost', () => {})
    exitDespiteLookups()
    process.exitCode = 3`
  t.equal(runHanging(t, call, ['env', 'UV_THREADPOOL_SIZE=2']).status, 3)
})
