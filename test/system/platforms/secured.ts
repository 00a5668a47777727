/** Brokers with TLS and logins, set up as docs/security/cluster.md says. */
import { readFileSync } from 'node:fs'
import type { Test } from 'tap'
import { freePorts } from '../../support/ports.ts'
import type { BrokerProcess, Command, Project } from './project.ts'

export interface Secured {
  readonly brokers: readonly BrokerProcess[]
  /** The options of a client that logs in as `admin`. */
  readonly client: { brokers: string[], tls: { ca: string }, sasl: { username: string, password: string } }
}

/** The variables with which a command logs in as `admin`. */
export const asAdmin = { RINGMQ_PROFILE: 'security/profile.yaml' }

export async function startSecured (
  t: Test,
  project: Project,
  ringmq: Command,
  count: number,
  otherFlags: Command = []
): Promise<Secured> {
  const first = await freePorts(2 * count)
  const ports = Array.from({ length: count }, (_, index) => first + index)
  const addresses = ports.map(port => `127.0.0.1:${port}`)
  const endpoints = ports.map(port => `127.0.0.1:${port + count}`)
  await project.output([...ringmq, 'security', 'init', 'security', ...addresses])
  const brokers = await Promise.all(ports.map(async (port, index) => {
    const name = `mq${index + 1}`
    project.write(
      `${name}.yaml`,
      JSON.stringify({
        node_id: name,
        data_dir: name,
        security: { mode: 'on', dir: 'security/broker' },
        ...count > 1 && { default_replication_factor: count, raft_addr: endpoints[index], discovery: { endpoints } }
      })
    )
    const flags = ['--config', `${name}.yaml`, '--bind-port', String(port), '--threads', index === 1 ? '2' : '1']
    return await project.startBroker(t, { ringmq, flags: [...flags, ...otherFlags] })
  }))
  const read = (name: string): string => readFileSync(project.path(`security/${name}`), 'utf8').trim()
  const sasl = { username: 'admin', password: read('admin.password') }
  return { brokers, client: { brokers: addresses, tls: { ca: read('ca.pem') }, sasl } }
}
