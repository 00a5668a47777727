import {
  BadRequestException,
  Body,
  ConflictException,
  Controller,
  Get,
  Headers,
  HttpCode,
  NotFoundException,
  Param,
  ParseIntPipe,
  Post
} from '@nestjs/common'
import { JobQueue, RingMQError, Task } from 'ringmq/jobs'
import { reportsTopic, type ReportTask } from './report.js'

@Controller('reports')
export class ReportsController {
  private readonly reports: ReportTask

  constructor (queue: JobQueue) {
    // This process only puts and watches jobs, so its task has no handler.
    this.reports = new Task(queue, { topic: reportsTopic })
  }

  @Post()
  @HttpCode(202)
  async order (@Body('pages', ParseIntPipe) pages: number, @Headers('idempotency-key') idempotencyKey?: string) {
    return await this.reports.add({ pages }, { idempotencyKey, keep: '1h' }).catch(throwAsHttp)
  }

  @Get(':id')
  async status (@Param('id', ParseIntPipe) id: number) {
    const status = await this.reports.status(id).catch(throwAsHttp)
    if (status.state === 'unknown') throw new NotFoundException(`there is no report ${id}`)
    return status
  }

  @Post(':id/cancel')
  @HttpCode(204)
  async cancel (@Param('id', ParseIntPipe) id: number) {
    const isCancelled = await this.reports.cancel(id).catch(throwAsHttp)
    if (!isCancelled) throw new ConflictException(`report ${id} has already ended`)
  }
}

function throwAsHttp (error: unknown): never {
  if (error instanceof RingMQError && error.code === 'NOT_FOUND') throw new NotFoundException(error.message)
  if (error instanceof RingMQError && error.code === 'INVALID_ARGUMENT') throw new BadRequestException(error.message)
  throw error
}
