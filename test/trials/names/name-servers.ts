/** Two name servers that the system's resolver uses, in the namespaces of a trial. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { createSocket } from 'node:dgram'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { isInside } from '../../support/namespaces.ts'

export type Behaviour = 'responds' | 'fails' | 'silent'

const servers = ['127.0.0.53', '127.0.0.54']
const headerBytes = 12
const [typeA, serverFailure, noSuchName] = [1, 2, 3]

/** @returns a function that sets the behaviour of the first and the second server */
export function serveNames (folder: string, records: ReadonlyMap<string, string>): (...both: Behaviour[]) => void {
  assert(isInside(), "the machine's own files must stay as they are")
  execFileSync('ip', ['link', 'set', 'lo', 'up'])
  const files = {
    'resolv.conf': `${servers.map(address => `nameserver ${address}\n`).join('')}search .\n`,
    'nsswitch.conf': 'hosts: files dns\n'
  }
  for (const [name, text] of Object.entries(files)) {
    writeFileSync(join(folder, name), text)
    execFileSync('mount', ['--bind', join(folder, name), `/etc/${name}`])
  }
  let behaviours: Behaviour[] = []
  for (const [index, address] of servers.entries()) {
    const socket = createSocket('udp4', (query, from) => {
      if (behaviours[index] === 'silent') return
      socket.send(responseTo(query, behaviours[index] === 'fails' ? undefined : records), from.port, from.address)
    }).bind(53, address).unref()
  }
  return (...both) => {
    behaviours = both
  }
}

/** See RFC 1035, section 4.1. */
function responseTo (query: Buffer, records: ReadonlyMap<string, string> | undefined): Buffer {
  const labels: string[] = []
  let at = headerBytes
  for (; query[at]! > 0; at += query[at]! + 1) labels.push(query.toString('latin1', at + 1, at + 1 + query[at]!))
  const address = records?.get(labels.join('.'))
  const code = records === undefined ? serverFailure : address === undefined ? noSuchName : 0
  const record = address !== undefined && query.readUInt16BE(at + 1) === typeA
    ? [0xc0, headerBytes, 0, typeA, 0, 1, 0, 0, 0, 5, 0, 4, ...address.split('.').map(Number)]
    : []
  const header = [...query.subarray(0, 2), 0x85, 0x80 | code, 0, 1, 0, Number(record.length > 0), 0, 0, 0, 0]
  return Buffer.from([...header, ...query.subarray(headerBytes, at + 5), ...record])
}
