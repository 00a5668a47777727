/** Stands in for the image of a checkout: its build, its Dockerfile's settings, this Node.js and the machine's /usr. */
import { copyFileSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { builtCommand } from '../../../support/start-command.ts'

export interface Mount {
  readonly from: string
  readonly to: string
  readonly isWritable?: boolean
}

const home = '/opt/ringmq'

export class Image {
  readonly variables: Readonly<Record<string, string>>
  readonly entrypoint: readonly string[]
  readonly #checkout: string

  constructor (checkout: string) {
    builtCommand(checkout)
    this.#checkout = checkout
    const dockerfile = readFileSync(join(checkout, 'Dockerfile'), 'utf8')
    const pairs = dockerfile.match(/(?<=^ENV ).*/gm)!.flatMap(line => line.split(' ')).map(pair => pair.split('='))
    this.variables = { PATH: '/opt/bin:/usr/bin:/bin', HOME: '/', ...Object.fromEntries(pairs) }
    this.entrypoint = JSON.parse(/^ENTRYPOINT (.*)/m.exec(dockerfile)![1]!)
  }

  /** Fills the root folder of a container, and returns what must be mounted in it. */
  unpack (root: string): Mount[] {
    const folders = [
      ...['/usr', '/sys'].map(path => ({ from: path, to: path })),
      ...['dist', 'node_modules'].map(name => ({ from: join(this.#checkout, name), to: join(home, name) }))
    ]
    const files = [
      ...['/dev/null', '/dev/urandom'].map(path => ({ from: path, to: path })),
      { from: process.execPath, to: '/opt/bin/node' }
    ]
    for (const path of ['dev', 'etc', 'proc', 'tmp', 'opt/bin', ...folders.map(({ to }) => to)]) {
      mkdirSync(join(root, path), { recursive: true })
    }
    for (const { to } of files) writeFileSync(join(root, to), '')
    for (const name of ['bin', 'lib', 'lib64']) symlinkSync(`usr/${name}`, join(root, name))
    symlinkSync(join(home, 'dist/cli/main.js'), join(root, 'opt/bin/ringmq'))
    symlinkSync('/proc/self/fd', join(root, 'dev/fd'))
    copyFileSync(join(this.#checkout, 'package.json'), join(root, home, 'package.json'))
    writeFileSync(join(root, 'etc/nsswitch.conf'), 'hosts: files dns\n')
    return [...folders, ...files]
  }
}
