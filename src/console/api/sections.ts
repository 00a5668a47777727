/** All routes of /api/v1. */
import type { Sections } from './route.ts'
import { accessRoutes } from './routes/access.ts'
import { clusterRoutes } from './routes/cluster.ts'
import { deadLetterRoutes } from './routes/dead-letters.ts'
import { delayedRoutes, halfRoutes } from './routes/delayed.ts'
import { groupRoutes } from './routes/groups.ts'
import { jobRoutes } from './routes/jobs.ts'
import { messageRoutes } from './routes/messages.ts'
import { scheduleRoutes } from './routes/schedules.ts'
import { topicRoutes } from './routes/topics.ts'
import { transactionRoutes } from './routes/transactions.ts'
import { clientRoutes } from './routes/clients.ts'
import { monitoringRoutes } from './routes/monitoring.ts'

export const sections: Sections = {
  Messages: messageRoutes,
  Topics: topicRoutes,
  Groups: groupRoutes,
  'Delayed messages': delayedRoutes,
  Transactions: [...transactionRoutes, ...halfRoutes],
  Jobs: jobRoutes,
  Schedules: scheduleRoutes,
  'Dead letters': deadLetterRoutes,
  Cluster: clusterRoutes,
  Access: accessRoutes,
  'History and alerts': monitoringRoutes,
  Clients: clientRoutes
}
