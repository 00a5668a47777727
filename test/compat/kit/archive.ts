/** The folder `stored` of a release: packed data folders, dumps of databases, and notes of what they hold. */
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

export class Archive {
  readonly #folder: string

  constructor (releaseFolder: string) {
    this.#folder = join(releaseFolder, 'stored')
  }

  read (name: string): Buffer {
    return readFileSync(join(this.#folder, name))
  }

  write (name: string, content: string | Buffer): void {
    writeFileSync(join(this.#folder, name), content)
  }

  readJson<T> (name: string): T {
    return JSON.parse(this.read(`${name}.json`).toString()) as T
  }

  writeJson (name: string, value: unknown): void {
    this.write(`${name}.json`, JSON.stringify(value, undefined, 2) + '\n')
  }

  /** Leaves out the lock, which is a socket, and the reserve, which is 16 MiB of nothing: a start makes both. */
  pack (name: string, folder: string, paths = ['.']): void {
    const file = join(this.#folder, `${name}.tar.gz`)
    execFileSync('tar', ['-czf', file, '--exclude=lock', '--exclude=reserve', '-C', folder, ...paths])
  }

  unpack (name: string, folder: string): void {
    execFileSync('tar', ['-xzf', join(this.#folder, `${name}.tar.gz`), '--no-same-owner', '-m', '-C', folder])
  }
}
