/** The routes that find a job by its idempotency key, and cancel it by that key. */
import { shown } from '../../../client/errors/error.ts'
import type { Door } from '../../door.ts'
import { notFound } from '../problem.ts'
import { route } from '../route.ts'
import * as schemas from '../schemas/jobs.ts'
import { cancelJob, hasQueue } from '../survey/jobs.ts'
import { explainDenial } from '../survey/rights.ts'

export const ownIdRoutes = [
  route(schemas.findOwnId, async (door, { params: { tube, ownId } }) => {
    await explainDenial(door, 'Describe', 'tube', tube)
    return { id: await requireId(door, tube, ownId) }
  }),

  route(schemas.cancelOwnId, async (door, { params: { tube, ownId } }) => {
    await explainDenial(door, 'Delete', 'tube', tube)
    const id = await requireId(door, tube, ownId)
    await cancelJob(door, id)
    return { id }
  })
]

async function requireId (door: Door, tube: string, ownId: string): Promise<number> {
  const id = await hasQueue(door) ? await door.jobs.findId(tube, ownId) : undefined
  if (id === undefined) throw notFound(`tube ${shown(tube)} has no job with the idempotency key ${shown(ownId)}`)
  return id
}
