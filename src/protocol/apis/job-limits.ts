/** Replaces all limits of a tube, which need not exist. `jobTubes` reads them. */
import { defineApi } from '../api.ts'
import { jobsError, retryToken, tubeLimits } from '../jobs.ts'
import { string } from '../schema.ts'

export const jobLimits = defineApi({
  key: 10046,
  name: 'jobLimits',
  versions: [0, 0],
  flexibleSince: 0,
  request: { tube: string(), ...tubeLimits, retry: retryToken.tagged(1) },
  response: jobsError
})
