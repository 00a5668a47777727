/** A real S3 server on loopback: SeaweedFS, which `.ci/run` installs from conda-forge into .peers. */
import { existsSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { S3 } from '@aws-sdk/client-s3'
import { peersRoot } from '../support/folders.ts'
import { Server } from '../support/process-stats.ts'
import { freePorts } from '../support/ports.ts'

const weed = join(peersRoot, 'seaweedfs/bin/weed')
const bucket = 'backups'
const credentials = { accessKeyId: 'ringmq-test', secretAccessKey: 'the-secret-of-the-test' }

/** The option that skips a test unless SeaweedFS is installed. CI must have it. */
export const needsSeaweed = { skip: !existsSync(weed) && process.env.CI !== 'true' && 'SeaweedFS is not installed' }

export interface Seaweed {
  /** A store in the server's one bucket. */
  readonly url: string
  readonly port: number
  /** The variables that lead to this server. */
  readonly env: Record<string, string>
  close(): Promise<void>
}

export async function startSeaweed (): Promise<Seaweed> {
  const folder = await mkdtemp(join(tmpdir(), 'ringmq-seaweed-'))
  const keys = { accessKey: credentials.accessKeyId, secretKey: credentials.secretAccessKey }
  const identities = [{ name: 'test', credentials: [keys], actions: ['Admin', 'Read', 'Write', 'List'] }]
  await writeFile(join(folder, 's3.json'), JSON.stringify({ identities }))
  const listeners = ['s3', 'master', 'volume', 'filer'].flatMap(part => [`${part}.port`, `${part}.port.grpc`])
  const port = await freePorts(listeners.length)
  const flags = {
    ip: '127.0.0.1',
    dir: folder,
    'master.telemetry': false,
    'master.peers': 'none',
    'master.volumeSizeLimitMB': 256,
    'volume.max': 100,
    'filer.localSocket': join(folder, 'filer.sock'),
    s3: true,
    's3.config': join(folder, 's3.json'),
    's3.localSocket': join(folder, 's3.sock'),
    's3.port.iceberg': 0,
    ...Object.fromEntries(listeners.map((flag, index) => [flag, port + index]))
  }
  const args = ['-logtostderr', 'server', ...Object.entries(flags).map(([flag, value]) => `-${flag}=${value}`)]
  const endpoint = `http://127.0.0.1:${port}`
  const client = new S3({ endpoint, credentials, region: 'us-east-1', forcePathStyle: true, maxAttempts: 1 })
  const takesWrites = async (): Promise<boolean> => {
    await sleep(100)
    await client.headBucket({ Bucket: bucket }).catch(async () => await client.createBucket({ Bucket: bucket }))
    await client.putObject({ Bucket: bucket, Key: 'ready', Body: 'yes' })
    return true
  }
  const command = { name: 'SeaweedFS', command: weed, args, cwd: folder, logFile: join(folder, 'log') }
  const server = await Server.start(command, takesWrites, 120_000).finally(() => client.destroy())
  return {
    url: `s3://${bucket}/ringmq`,
    port,
    env: {
      AWS_ENDPOINT_URL: endpoint,
      AWS_ACCESS_KEY_ID: credentials.accessKeyId,
      AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey
    },
    async close () {
      await server.stop('SIGKILL')
      await rm(folder, { recursive: true })
    }
  }
}
