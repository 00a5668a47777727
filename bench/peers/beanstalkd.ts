/** beanstalkd from Debian, with its log of jobs on the disk: synced never or before each answer. */
import { once } from 'node:events'
import { existsSync, mkdirSync, rmSync } from 'node:fs'
import { connect } from 'node:net'
import { freePort } from '../../test/support/ports.ts'
import { Server } from '../../test/support/process-stats.ts'
import { dataFolder, type Flush, type Subject } from '../../test/support/programs/subjects.ts'

const program = '/usr/bin/beanstalkd'
/** Of one file of its log. */
const fileBytes = 64 << 20

/** Whether a server of beanstalkd's protocol on `port` answers. */
export async function answersJobs (port: number): Promise<boolean> {
  const socket = connect(port, '127.0.0.1', () => socket.write('stats\r\n'))
  try {
    const [response] = await once(socket, 'data') as [Buffer]
    return response.toString('latin1', 0, 3) === 'OK '
  } finally {
    socket.destroy()
  }
}

export async function startBeanstalkd (flush: Flush, keepData = false): Promise<Subject> {
  if (!existsSync(program)) throw new Error('beanstalkd is missing: apt-get install beanstalkd')
  const dataDir = dataFolder(`beanstalkd-${flush}`)
  if (!keepData) rmSync(dataDir, { recursive: true, force: true })
  mkdirSync(dataDir, { recursive: true })
  const port = await freePort()
  const server = await Server.start({
    name: 'beanstalkd',
    command: program,
    args: [
      '-l',
      '127.0.0.1',
      '-p',
      String(port),
      '-b',
      dataDir,
      ...flush === 'always' ? ['-f', '0'] : ['-F'],
      '-s',
      String(fileBytes)
    ],
    logFile: `${dataDir}.log`
  }, async () => await answersJobs(port))
  return { name: 'beanstalkd', port, server, stop: async signal => await server.stop(signal) }
}
