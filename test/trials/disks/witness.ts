/**
 * Preloaded into each thread of a broker. It notes the path of every write and sync that the kernel fails, for a
 * comparison with the broker's log, and lets the trial choose the machine's boot id. It causes no failure itself.
 */
import fs from 'node:fs'

type Call = (...all: any[]) => unknown

const calls = fs as unknown as Record<string, Call>
const { WITNESS_FAILURES: failures, WITNESS_BOOT_ID: bootId } = process.env
const paths = new Map<number, string>()

function note (fd: number, error: NodeJS.ErrnoException | null): void {
  // EINVAL only says that direct I/O is not supported.
  if (error !== null && error.code !== 'EINVAL' && paths.has(fd)) fs.appendFileSync(failures!, `${paths.get(fd)}\n`)
}

function wrap (name: string, wrapper: (real: Call, ...all: any[]) => unknown): void {
  calls[name] = wrapper.bind(undefined, calls[name]!)
}

wrap('open', (open, path: string, ...rest) => {
  const done: Call = rest.pop()
  open(path === '/proc/sys/kernel/random/boot_id' ? bootId : path, ...rest, (error: Error | null, fd: number) => {
    if (error === null) paths.set(fd, path)
    done(error, fd)
  })
})

for (const name of ['write', 'writev', 'fsync', 'fdatasync']) {
  wrap(name, (real, fd: number, ...rest) => {
    const done: Call = rest.pop()
    real(fd, ...rest, (error: Error | null, ...results: unknown[]) => {
      note(fd, error)
      done(error, ...results)
    })
  })
  wrap(`${name}Sync`, (real, fd: number, ...rest) => {
    try {
      return real(fd, ...rest)
    } catch (error) {
      note(fd, error as Error)
      throw error
    }
  })
}
