// The worker process writes reports. It has no HTTP server, and any number of them can run.
import { Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { ReportsWorker } from './reports.worker.js'
import { RingMQModule } from './ringmq.module.js'

@Module({ imports: [RingMQModule], providers: [ReportsWorker] })
class WorkerModule {}

const app = await NestFactory.createApplicationContext(WorkerModule)
app.enableShutdownHooks()
