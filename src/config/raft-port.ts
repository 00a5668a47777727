/** Finds clients' ports that collide with `raft_addr`. The links open last, and would retry for ever. */
import { isWildcard, parseAddress } from '../base/address.ts'

interface Ports {
  readonly raftAddr: string
  readonly bindAddr: string
  readonly bindPort: number
  readonly jobsPort: number
}

const resolved = (host: string): string => host === 'localhost' ? '127.0.0.1' : host

export function raftPortProblems ({ raftAddr, bindAddr, bindPort, jobsPort }: Ports): string[] {
  const raft = parseAddress(raftAddr)
  if (raft === undefined || raft.port === 0) return []
  // Two network interfaces can each have the same port.
  if (resolved(raft.host) !== resolved(bindAddr) && !isWildcard(raft.host) && !isWildcard(bindAddr)) return []
  return Object.entries({ bind_port: bindPort, jobs_port: jobsPort }).filter(([, port]) => port === raft.port)
    .map(([key]) => `raft_addr: port ${raft.port} is not allowed, because ${key} has it too; change one of them`)
}
