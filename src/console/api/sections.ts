/** All routes of /api/v1. */
import type { Sections } from './route.ts'

export const sections: Sections = {}
