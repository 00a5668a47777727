/** The fields that the client quota APIs share. */
import { array, string } from './schema.ts'

/** Whom a quota applies to. `entityType` is `user`, `client-id` or `ip`. A null name selects that type's default. */
export const quotaEntity = array({ entityType: string(), entityName: string().nullable() })
