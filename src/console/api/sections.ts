/** All routes of /api/v1. */
import type { Sections } from './route.ts'
import { clientRoutes } from './routes/clients.ts'
import { monitoringRoutes } from './routes/monitoring.ts'

export const sections: Sections = {
  'History and alerts': monitoringRoutes,
  Clients: clientRoutes
}
