// Provides one client for the whole process, and the job queue on its connections.
import { Module, type BeforeApplicationShutdown } from '@nestjs/common'
import { RingMQ } from 'ringmq/client'
import { JobQueue } from 'ringmq/jobs'

@Module({
  providers: [
    { provide: RingMQ, useFactory: () => new RingMQ({ brokers: process.env.RINGMQ_BROKER ?? '127.0.0.1:9092' }) },
    { provide: JobQueue, useFactory: (client: RingMQ) => client.jobs(), inject: [RingMQ] }
  ],
  exports: [RingMQ, JobQueue]
})
export class RingMQModule implements BeforeApplicationShutdown {
  constructor (private readonly client: RingMQ) {}

  // Nest calls this hook last, when the HTTP server has answered its open requests.
  async beforeApplicationShutdown () {
    await this.client.close()
  }
}
