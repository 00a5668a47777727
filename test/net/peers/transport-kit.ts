/** Transports on real sockets in each security mode, and a handler that keeps what it gets. */
import { lengthBytes } from '../../../src/net/peers/frames.ts'
import { LinkSecurity } from '../../../src/net/peers/link-security.ts'
import { SocketTransport } from '../../../src/net/peers/socket-transport.ts'
import type { CloseReason, FrameConnection, FrameHandler } from '../../../src/net/peers/transport.ts'
import type { InsecureConnection } from '../../../src/security/audit.ts'
import { SecurityFiles } from '../../../src/security/security-files.ts'
import { tlsDependencies } from '../tls/dependencies.ts'

export type LinkMode = 'off' | 'migrate' | 'on'

export const secretOf = (fill: number): Uint8Array => new Uint8Array(32).fill(fill)

export function transportOf (mode: LinkMode, { secrets = [1], stalledMs = 10_000 } = {}) {
  const dependencies = { ...tlsDependencies(), files: new SecurityFiles({ clusterSecrets: secrets.map(secretOf) }) }
  const transport = new SocketTransport({ assemblyBytesMax: 64 << 20, stalledMs })
  /** The open links that were reported as plaintext. */
  const insecure = new Set<InsecureConnection>()
  const audit = {
    insecure: (connection: InsecureConnection) => {
      insecure.add(connection)
      return () => insecure.delete(connection)
    }
  }
  if (mode !== 'off') {
    transport.secure(new LinkSecurity({ allowsPlaintext: mode === 'migrate' }, { ...dependencies, audit }))
  }
  return { ...dependencies, transport, insecure }
}

export class Recorder implements FrameHandler {
  connection!: FrameConnection
  isOpen = false
  readonly frames: Buffer[] = []
  takenCount = 0
  end: CloseReason | undefined
  onFrame: (frame: Buffer) => void = () => {}
  opened (): void {
    this.isOpen = true
  }
  frame (bytes: Uint8Array, start: number, end: number): void {
    this.frames.push(Buffer.from(bytes.subarray(start, end)))
    this.onFrame(this.frames.at(-1)!)
  }

  taken (): void {
    this.takenCount++
  }
  closed (why: CloseReason): void {
    this.end = why
  }
}

export function frame (size: number, fill: number): Buffer {
  const bytes = Buffer.alloc(lengthBytes + size, fill)
  bytes.writeInt32BE(size)
  return bytes
}
