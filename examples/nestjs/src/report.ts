// What the web process and the worker agree on.
import type { Task } from 'ringmq/jobs'

export const reportsTopic = 'reports'

export interface ReportOrder {
  pages: number
}

export interface Report {
  text: string
}

export interface ReportProgress {
  page: number
}

export type ReportTask = Task<ReportOrder, Report, ReportProgress>
