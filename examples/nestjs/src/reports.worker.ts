import { setTimeout as sleep } from 'node:timers/promises'
import { Injectable, Logger, type OnApplicationBootstrap, type OnModuleDestroy } from '@nestjs/common'
import { JobQueue, Task } from 'ringmq/jobs'
import { reportsTopic, type ReportTask } from './report.js'

@Injectable()
export class ReportsWorker implements OnApplicationBootstrap, OnModuleDestroy {
  private readonly logger = new Logger(ReportsWorker.name)
  private readonly reports: ReportTask

  constructor (queue: JobQueue) {
    this.reports = new Task(queue, {
      topic: reportsTopic,
      handler: async ({ pages }, { cutoff, progress }) => {
        let text = ''
        for (let page = 1; page <= pages; page++) {
          progress({ page })
          text += await this.render(page, cutoff)
        }
        return { text }
      },
      onError: error => this.logger.error(error)
    })
  }

  onApplicationBootstrap () {
    this.reports.start()
  }

  // Nest calls this hook first, so a running handler can still use the client while it finishes.
  async onModuleDestroy () {
    await this.reports.close({ timeout: '25s' })
  }

  // This stands for slow work. A cancellation aborts the signal, which ends it at once.
  private async render (page: number, signal: AbortSignal) {
    return await sleep(100, `Page ${page}\n`, { signal })
  }
}
