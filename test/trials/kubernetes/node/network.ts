/** The node's network: a bridge, and for each pod a network namespace with an address that no pod had before. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { enterNamespaces, isInside } from '../../../support/namespaces.ts'
import { run } from '../../../system/deploy/tools.ts'

export type Family = 4 | 6
export const nodeAddress = { 4: '10.88.0.1', 6: 'fd88::1' }
export const serviceRange = '10.78.0.0/24'
const hostsMax = 254
let hosts = 1

/** Returns why pods cannot run here, or false. Their users need a real root, which a user namespace does not give. */
export function withoutPods (): string | false {
  const script = 'ip link add pods type bridge; ip link add type veth; ip rule add to 10.88.0.2 blackhole; ' +
    'chroot / setpriv --reuid=1000 --clear-groups --bounding-set=-all true'
  const flags = ['--net', '--mount', '--uts', '--pid', '--fork', '--mount-proc']
  const { status, error, stderr } = spawnSync('unshare', [...flags, 'sh', '-ec', script], { timeout: 60_000 })
  return status !== 0 && `namespaces are not permitted here: ${error?.message ?? String(stderr).trim()}`
}

/** Runs this program again in a new folder and new namespaces, and returns only there. A failure keeps the folder. */
export async function enterNode (): Promise<void> {
  if (!isInside()) {
    const refusal = withoutPods()
    if (refusal !== false) throw new Error(refusal)
    const folder = process.env.NODE_FOLDER = mkdtempSync(join(tmpdir(), 'ringmq-kubernetes-'))
    console.log(folder)
    const outcome = await enterNamespaces(process.argv.slice(1))
    if (typeof outcome === 'string') throw new Error(outcome)
    if (outcome === 0) rmSync(folder, { recursive: true, maxRetries: 3 })
    process.exit(outcome)
  }
  process.chdir(process.env.NODE_FOLDER!)
  process.umask(0o022)
  writeFileSync('resolv.conf', `nameserver ${nodeAddress[4]}\n`)
  // A bridge without a hardware address of its own changes it when pods come and go.
  await shell(`
    ip link set lo up
    ip link add pods address 02:00:00:00:00:01 up type bridge
    ip address add ${nodeAddress[4]}/24 dev pods
    ip route add local ${serviceRange} dev lo
    mount --bind resolv.conf /etc/resolv.conf`)
}

export async function enableIpv6 (): Promise<void> {
  await shell(`ip address replace ${nodeAddress[6]}/64 dev pods nodad`)
}

export class PodNetwork {
  readonly address: string
  readonly gateway: string
  /** The file that holds the namespace open while containers come and go. */
  readonly file: string
  readonly #link: string
  readonly #prefix: string

  constructor (file: string, family: Family) {
    assert(++hosts <= hostsMax, 'the node has addresses left')
    this.file = file
    this.gateway = nodeAddress[family]
    this.address = this.gateway.replace(/1$/, String(hosts))
    this.#link = `pod${hosts}`
    this.#prefix = family === 4 ? '24' : '64 nodad'
  }

  async open (): Promise<void> {
    writeFileSync(this.file, '')
    await shell(`
      unshare --net=${quoted(this.file)} sh -ec '
        ip link set lo up
        ip link add eth0 up type veth peer name ${this.#link} netns ${process.pid}
        ip address add ${this.address}/${this.#prefix} dev eth0
        ip route add default via ${this.gateway}'
      ip link set ${this.#link} master pods up`)
  }

  async close (): Promise<void> {
    await shell(`ip link delete ${this.#link}; umount --lazy ${quoted(this.file)}`)
  }
}

export const quoted = (word: string): string => `'${word.replaceAll("'", "'\\''")}'`

export async function shell (script: string): Promise<void> {
  await run('sh', '-ec', script)
}
