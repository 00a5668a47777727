/** All routes of /api/v1. */
import type { Sections } from './route.ts'
import { clientRoutes } from './routes/clients.ts'

export const sections: Sections = {
  Clients: clientRoutes
}
