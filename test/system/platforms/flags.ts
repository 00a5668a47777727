/** A program that embeds a broker with its threads and the console's process. */
import { freePort } from '../../support/ports.ts'
import { Project } from './project.ts'

export const program = `
  import { RingMQ, startBroker } from 'ringmq'
  const broker = await startBroker({ dataDir: 'data', port: 0, threads: 1, httpConsole: true, loggingLevel: 'warn' })
  const client = new RingMQ({ brokers: broker.address })
  await client.producer().send({ topic: 'orders', value: 'lamp' })
  const { status } = await fetch('http://' + broker.address + '/api/v1/topics/orders')
  await client.close()
  await broker.close()
  console.log('status', status)`

/** Makes a project with that program as `app.mjs`, and a preload that can run only once as `open port.cjs`. */
export async function embeddingProject (): Promise<Project> {
  const project = await Project.install()
  project.write('app.mjs', program)
  project.write('open port.cjs', `require('node:net').createServer().listen(${await freePort()}, '127.0.0.1').unref()`)
  return project
}
