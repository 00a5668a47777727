/** The fields that the client quota APIs share. */
import { array, string } from './schema.ts'

/** The clients that a quota applies to. The types are `user`, `client-id` and `ip`, and a null name is the default. */
export const quotaEntity = array({ entityType: string(), entityName: string().nullable() })
