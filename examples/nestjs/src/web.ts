// The web process orders reports, shows their progress and cancels them.
import { Logger, Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { ReportsController } from './reports.controller.js'
import { RingMQModule } from './ringmq.module.js'

@Module({ imports: [RingMQModule], controllers: [ReportsController] })
class WebModule {}

const app = await NestFactory.create(WebModule)
app.enableShutdownHooks()
await app.listen(process.env.PORT ?? 3000, '127.0.0.1')
Logger.log(`Listening on ${await app.getUrl()}`)
